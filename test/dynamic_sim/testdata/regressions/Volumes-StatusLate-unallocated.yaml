# The addition is never allocated, so the sync waits for the pull, and the status may be late.
violation: Volumes/StatusLate
seed: 161204
steps:
- {op: create, pod: large, containers: [{name: c, cpu: 3250}]}
- {op: create, pod: p1, containers: [{name: c2, memory: 120}]}
- {at: 47ms, op: resize, pod: p1, updates: [{name: c2, cpu: 2500}]}
- {at: 1.713s, op: debug, pod: p1, containers: [{name: debug28, image: slow-25s}]}
- {at: 1.998s, op: add, pod: p1, containers: [{name: c31, volume: scratch-30}]}
- {at: 2.363s, op: remove, pod: p1, names: [c31]}
