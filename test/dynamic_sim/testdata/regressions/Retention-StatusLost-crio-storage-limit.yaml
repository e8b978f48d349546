# CRI-O lists no statistics for exited containers. The garbage collector must still retain c2.
violation: Retention/StatusLost
seed: 2
crio: true
steps:
- {op: create, pod: p1, storage: 1024, containers: [{name: c1}]}
- {at: 5s, op: add, pod: p1, containers: [{name: c2}]}
- {at: 10s, op: remove, pod: p1, names: [c2]}
- {at: 2m30s, op: add, pod: p1, containers: [{name: c3}]}
