violation: Trace/UnexpectedStatus
seed: 1
steps:
- {op: create, pod: p1, restart: Never, init: [{name: s, restart: Always, stopAfter: 20s}], containers: [{name: a, exitAfter: 10s}]}
- {at: 20s, op: add, pod: p1, containers: [{name: b}]}
- {at: 40s, op: expect, pod: p1, status: FailedContainersNeverRan}
