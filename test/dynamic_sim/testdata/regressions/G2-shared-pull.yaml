violation: Trace/UnexpectedStatus
seed: 1
steps:
- {op: create, pod: p1, containers: [{name: a, cpu: 100}]}
- {at: 5s, op: add, pod: p1, containers: [{name: x, image: slow-60s}]}
- {at: 6s, op: add, pod: p1, containers: [{name: z, image: slow-60s}]}
- {at: 60s, op: remove, pod: p1, names: [x]}
- {at: 70s, op: expect, pod: p1, status: z=Ready}
