# The kubelet stopped a sidecar in order to restart it, and that exit restarted all containers.
violation: G7/NeighborDiffers
seed: 2
neighbors: true
steps:
- {op: create, pod: p1, init: [{name: s, restart: Always, restartAll: true, ruleOnAnyFailure: true, stopCode: 143, memory: 100, restartOnResize: true, probes: [liveness]}], containers: [{name: a}]}
- {op: add, pod: p1, containers: [{name: added}], for: 2s}
- {op: setImage, pod: p1, updates: [{name: s, image: v2}]}
- {op: resize, pod: p1, updates: [{name: s, memory: 200}]}
- {op: failProbe, pod: p1, names: [s], call: liveness}
