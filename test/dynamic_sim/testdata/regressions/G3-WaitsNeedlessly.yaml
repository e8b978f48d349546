violation: G3/WaitsNeedlessly
seed: 47
steps:
- {op: create, pod: p1, memory: 2000, containers: [{name: c3, memory: 150}]}
- {at: 1.303s, op: add, pod: p1, containers: [{name: c35, memory: 500, stopAfter: 1h0m0s}]}
- {at: 2.255s, op: resize, pod: p1, memory: 1500}
- {at: 3.155s, op: remove, pod: p1, names: [c35]}
- {at: 4.123s, op: swap, pod: p1, containers: [{name: c58, memory: 500}, {name: c59, memory: 500}]}
