# Quota released a limit that shared memory kept up.
violation: G9/CgroupUncharged
seed: 1
steps:
- {op: create, pod: p1, containers: [{name: c1, memory: 12}]}
- {at: 5s, op: add, pod: p1, containers: [{name: c2, memory: 76, zeroRequests: true}]}
- {at: 10s, op: shareMemory, pod: p1, names: [c2]}
- {at: 11s, op: remove, pod: p1, names: [c2]}
