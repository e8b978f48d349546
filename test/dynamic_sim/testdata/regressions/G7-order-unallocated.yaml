# A first addition that was not allocated counted as an original container, and got the first
# status.
violation: Trace/UnexpectedStatus
seed: 1
steps:
- {op: create, pod: p1, containers: [{name: server, cpu: 125}]}
- {at: 10s, op: add, pod: p1, containers: [{name: backup, cpu: 4125}]}
- {at: 20s, op: expect, pod: p1, status: server=Ready backup=Unallocated}
