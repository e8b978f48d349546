# If the first pull of a new image fails, a plain pod never starts the container again.
violation: G7/NeighborDiffers
seed: 2
neighbors: true
steps:
- {op: create, pod: p1, restart: Never, containers: [{name: a}, {name: b}]}
- {op: add, pod: p1, containers: [{name: task}], for: 2s}
- {op: remove, pod: p1, names: [task], discard: [task], for: 5s}
- {op: setImage, pod: p1, updates: [{name: a, image: failing-5s}]}
