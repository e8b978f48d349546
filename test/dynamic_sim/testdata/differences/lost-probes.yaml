# In a plain pod, a completed container keeps only the worker of its startup probe. If it runs
# again, it has no other probes.
violation: G7/NeighborDiffers
seed: 2
neighbors: true
steps:
- {op: create, pod: p1, containers: [{name: a, restart: Always, restartAll: true}, {name: once, restart: Never, probes: [startup, liveness, readiness]}]}
- {op: add, pod: p1, containers: [{name: task}], for: 2s}
- {op: remove, pod: p1, names: [task], discard: [task], for: 5s}
- {op: exit, pod: p1, names: [once]}
- {op: exit, pod: p1, names: [a], exitCode: 42}
- {op: failProbe, pod: p1, names: [once], call: liveness}
