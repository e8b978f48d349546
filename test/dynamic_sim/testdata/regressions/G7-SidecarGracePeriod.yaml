violation: G7/NeighborDiffers
seed: 801036
neighbors: true
steps:
- {op: create, pod: p1, init: [{name: c3, restart: Always, preStop: 532ms}], containers: [{name: c4, stopAfter: 1.127s}]}
- {op: add, pod: p1, containers: [{name: c10}]}
- {op: killSandbox, pod: p1}
