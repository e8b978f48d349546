# Quota released a limit that shared memory kept up, while the init containers ran again.
violation: G9/CgroupUncharged
seed: 1
steps:
- {op: create, pod: p1, init: [{name: i, memory: 12, exitAfter: 20s}], containers: [{name: c1, memory: 12, restartAll: true}]}
- {at: 25s, op: add, pod: p1, containers: [{name: c2, memory: 76, zeroRequests: true}]}
- {at: 30s, op: shareMemory, pod: p1, names: [c2]}
- {at: 31s, op: remove, pod: p1, names: [c2]}
- {at: 45s, op: exit, pod: p1, names: [c1], exitCode: 42}
