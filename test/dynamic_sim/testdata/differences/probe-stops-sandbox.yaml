# A plain pod stops its sandbox, and stays Running without containers. In a dynamic pod, the rule
# restarts the container.
violation: G7/NeighborDiffers
seed: 2
neighbors: true
steps:
- {op: create, pod: p1, restart: Never, containers: [{name: a, restart: Never, restartRule: true, ruleOnAnyFailure: true, stopCode: 143, probes: [liveness]}]}
- {op: add, pod: p1, containers: [{name: task}], for: 2s}
- {op: remove, pod: p1, names: [task], discard: [task], for: 5s}
- {op: failProbe, pod: p1, names: [a], call: liveness}
