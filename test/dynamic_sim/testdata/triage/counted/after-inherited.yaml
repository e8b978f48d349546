# The first violation is inherited, but the second one names the added container b.
violation: Trace/UnexpectedStatus
seed: 1
steps:
- {op: create, pod: p1, containers: [{name: a}]}
- {at: 5s, op: expect, pod: p1, status: Succeeded}
- {at: 6s, op: add, pod: p1, containers: [{name: b}]}
- {at: 20s, op: expect, pod: p1, status: Succeeded}
