# On the unpatched kubelet, only p2 violates the rule.
violation: Trace/UnexpectedStatus
seed: 1
steps:
- {op: create, pod: p1, containers: [{name: a}]}
- {op: create, pod: p2, containers: [{name: a}]}
- {at: 5s, op: add, pod: p1, containers: [{name: b}]}
- {at: 10s, op: remove, pod: p1, names: [b], discard: [b]}
- {at: 20s, op: expect, pod: p1, status: generation=1/1}
- {at: 20s, op: expect, pod: p2, status: Succeeded}
