# The release of slow also erases the first charge for c, so the retry must be charged again.
violation: G9/QuotaExceeded
seed: 1
steps:
- {op: setQuota, memory: 100}
- {op: create, pod: p1, containers: [{name: a, memory: 10}]}
- {op: create, pod: p2, containers: [{name: b, memory: 10}, {name: slow, memory: 10, stopAfter: 2s}]}
- {at: 9s, op: remove, pod: p2, names: [slow]}
- {at: 10s, op: add, pod: p1, containers: [{name: c, memory: 60}], conflicts: 1, for: 5s, rival: p2}
