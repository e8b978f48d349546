violation: G3/ExceedsAllocation
seed: 4
steps:
- {op: create, pod: p1, containers: [{name: c3, memory: 300}]}
- {at: 1.046s, op: add, pod: p1, containers: [{name: c18, memory: 120, preStop: 1.519s}]}
- {at: 1.81s, op: remove, pod: p1, names: [c18]}
- {at: 2.231s, op: add, pod: p1, containers: [{name: c26, memory: 100}]}
