violation: Trace/UnexpectedStatus
seed: 1
steps:
- {op: create, pod: p1, restart: Never, containers: [{name: a, probes: [liveness], stopAfter: 25s}]}
- {at: 10s, op: failProbe, pod: p1, names: [a], call: liveness}
- {at: 18s, op: add, pod: p1, containers: [{name: b}]}
- {at: 45s, op: expect, pod: p1, status: FailedContainersNeverRan}
