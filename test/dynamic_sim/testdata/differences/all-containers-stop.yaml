# RestartAllContainers stops one container at a time, and gives each added one two seconds too.
violation: G7/NeighborLate
seed: 2
neighbors: true
steps:
- {op: create, pod: p1, containers: [{name: a, restart: Always, restartAll: true}]}
- {op: add, pod: p1, containers: [{name: b, stopAfter: 1h}, {name: c, stopAfter: 1h}, {name: d, stopAfter: 1h}, {name: e, stopAfter: 1h}], for: 5s}
- {op: exit, pod: p1, names: [a], exitCode: 42}
