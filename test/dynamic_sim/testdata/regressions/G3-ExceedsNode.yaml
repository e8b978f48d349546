violation: G3/ExceedsNode
seed: 689
steps:
- {op: create, pod: large, containers: [{name: c, cpu: 2500}]}
- {at: 954ms, op: create, pod: p4, containers: [{name: c5, cpu: 125}, {name: c6, cpu: 250}]}
- {at: 1.357s, op: fail, call: UpdateContainerResources, for: 9.23s}
- {at: 1.383s, op: resize, pod: p4, updates: [{name: c6, cpu: 125}]}
- {at: 1.78s, op: add, pod: p4, containers: [{name: c73, cpu: 375}, {name: c74, cpu: 375}]}
- {at: 1.851s, op: add, pod: p4, containers: [{name: c78, cpu: 250}, {name: c79, cpu: 250}]}
