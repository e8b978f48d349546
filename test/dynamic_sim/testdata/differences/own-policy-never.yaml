# In a plain pod without init containers, a new sandbox runs a container again against its policy.
violation: G7/NeighborDiffers
seed: 2
neighbors: true
steps:
- {op: create, pod: p1, containers: [{name: a}, {name: once, restart: Never}]}
- {op: add, pod: p1, containers: [{name: task}], for: 2s}
- {op: remove, pod: p1, names: [task], discard: [task], for: 5s}
- {op: stopSandbox, pod: p1}
