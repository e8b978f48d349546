# A plain pod stays Running without containers, because it gets no new sandbox. A dynamic pod fails.
violation: G7/NeighborDiffers
seed: 2
neighbors: true
steps:
- {op: create, pod: p1, restart: Never, containers: [{name: a, restart: OnFailure}]}
- {op: add, pod: p1, containers: [{name: task}], for: 2s}
- {op: remove, pod: p1, names: [task], discard: [task], for: 5s}
- {op: stopSandbox, pod: p1}
