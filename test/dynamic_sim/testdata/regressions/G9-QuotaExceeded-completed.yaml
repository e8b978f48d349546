# The replacement starts with the resources of a completed container.
violation: G9/QuotaExceeded
seed: 1
steps:
- {op: setQuota, memory: 112}
- {op: create, pod: p1, containers: [{name: main, memory: 16}]}
- {at: 5s, op: add, pod: p1, containers: [{name: slow, memory: 48, stopAfter: 1h}, {name: done, memory: 48, restart: Never, exitAfter: 1s}]}
- {at: 15s, op: swap, pod: p1, names: [slow], containers: [{name: next, memory: 48}]}
- {at: 20s, op: fill, pod: p1, containers: [{name: free}]}
