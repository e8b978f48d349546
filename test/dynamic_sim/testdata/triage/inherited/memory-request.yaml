# The limit that the container inherited stays the same, but its memory request changes.
violation: Lifecycle/StoppedWithoutReason
seed: 1
steps:
- {op: create, pod: p1, memory: 500, containers: [{name: a, cpu: 125, restartOnResize: true}]}
- {at: 5s, op: resize, pod: p1, updates: [{name: a, memory: 500}]}
