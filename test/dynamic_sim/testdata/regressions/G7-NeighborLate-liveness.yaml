# The restart after a failed liveness probe counted toward the backoff one attempt too early.
violation: G7/NeighborLate
seed: 2
neighbors: true
steps:
- {op: create, pod: p1, containers: [{name: main, probes: [liveness]}]}
- {op: add, pod: p1, containers: [{name: added}], for: 1s}
- {op: failProbe, pod: p1, names: [main], call: liveness}
- {op: failProbe, pod: p1, names: [main], call: liveness}
- {op: failProbe, pod: p1, names: [main], call: liveness}
