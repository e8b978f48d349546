# If the first pull of a new image fails, a plain pod restarts all containers.
violation: G7/NeighborDiffers
seed: 2
neighbors: true
steps:
- {op: create, pod: p1, init: [{name: s, restart: Always, restartAll: true, ruleOnAnyFailure: true, stopCode: 143}], containers: [{name: a}]}
- {op: add, pod: p1, containers: [{name: task}], for: 2s}
- {op: remove, pod: p1, names: [task], discard: [task], for: 5s}
- {op: setImage, pod: p1, updates: [{name: s, image: failing-5s}]}
