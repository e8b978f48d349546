# The violation names the added container b.
violation: Trace/UnexpectedStatus
seed: 1
steps:
- {op: create, pod: p1, containers: [{name: a}]}
- {at: 5s, op: add, pod: p1, containers: [{name: b}]}
- {at: 20s, op: expect, pod: p1, status: Succeeded}
