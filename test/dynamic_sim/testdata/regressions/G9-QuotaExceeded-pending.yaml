# The status raised the charge while the pod was Pending again.
violation: G9/QuotaExceeded
seed: 1
steps:
- {op: setQuota, memory: 210}
- {op: create, pod: p1, init: [{name: i, memory: 10, exitAfter: 20s}], containers: [{name: a, memory: 100}, {name: r, memory: 10, restartAll: true}]}
- {at: 25s, op: add, pod: p1, containers: [{name: slow, memory: 100, stopAfter: 10s}]}
- {at: 30s, op: swap, pod: p1, names: [slow], updates: [{name: a, memory: 200}]}
- {at: 32s, op: swap, pod: p1, updates: [{name: a, memory: 100}], containers: [{name: infeasible, cpu: 4125, memory: 100}]}
- {at: 50s, op: exit, pod: p1, names: [r], exitCode: 42}
- {at: 55s, op: swap, pod: p1, updates: [{name: a, memory: 200}]}
- {at: 80s, op: swap, pod: p1, names: [infeasible], containers: [{name: free, memory: 100}]}
