# A plain pod succeeds although the kubelet has interrupted its container.
violation: G7/NeighborDiffers
seed: 2
neighbors: true
steps:
- {op: create, pod: p1, restart: OnFailure, init: [{name: i, exitAfter: 1s}], containers: [{name: a}]}
- {op: add, pod: p1, containers: [{name: task}], for: 2s}
- {op: remove, pod: p1, names: [task], discard: [task], for: 5s}
- {op: killSandbox, pod: p1}
