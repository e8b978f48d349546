# Quota does not require b to request memory, because the pod has pod-level CPU. The first request
# of b raised the charge, and the excess paid for the last update.
violation: G9/QuotaExceeded
seed: 1
steps:
- {op: setQuota, memory: 120}
- {op: create, pod: p1, cpu: 500, containers: [{name: b, cpu: 125}]}
- {at: 5s, op: add, pod: p1, containers: [{name: a, memory: 120}]}
- {at: 8s, op: useMemory, pod: p1, names: [a]}
- {at: 10s, op: swap, pod: p1, updates: [{name: a, memory: 20}, {name: b, memory: 100}]}
- {at: 15s, op: swap, pod: p1, updates: [{name: a, memory: 120}]}
