# The restart in a new sandbox counted toward the backoff one attempt too early.
violation: G7/NeighborLate
seed: 2
neighbors: true
steps:
- {op: create, pod: p1, containers: [{name: main}]}
- {op: add, pod: p1, containers: [{name: added}], for: 1s}
- {op: killSandbox, pod: p1}
- {op: killSandbox, pod: p1}
