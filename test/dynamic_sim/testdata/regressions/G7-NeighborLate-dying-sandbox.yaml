# A restart that failed in a dying sandbox delayed the start in the next sandbox.
violation: G7/NeighborLate
seed: 842526
neighbors: true
steps:
- {op: create, pod: p1, containers: [{name: c2}]}
- {op: add, pod: p1, containers: [{name: c3}], for: 2.09s}
- {op: add, pod: p1, containers: [{name: c4}], for: 174ms}
- {op: stopSandbox, pod: p1}
