# The status of the first resize and the spec of the addition never apply together.
violation: G9/QuotaExceeded
seed: 1
steps:
- {op: setQuota, memory: 200}
- {op: create, pod: p1, containers: [{name: a, memory: 100}]}
- {at: 5s, op: add, pod: p1, containers: [{name: slow, memory: 100, stopAfter: 10s}]}
- {at: 10s, op: swap, pod: p1, names: [slow], updates: [{name: a, memory: 200}]}
- {at: 12s, op: swap, pod: p1, updates: [{name: a, memory: 100}], containers: [{name: infeasible, cpu: 4125, memory: 100}]}
- {at: 14s, op: swap, pod: p1, updates: [{name: a, memory: 200}]}
