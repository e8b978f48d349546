violation: Trace/UnexpectedStatus
seed: 1
steps:
- {op: create, pod: p1, grace: 120, containers: [{name: a, cpu: 100}, {name: t, cpu: 500, stopAfter: 100s}]}
- {at: 5s, op: add, pod: p1, containers: [{name: x, cpu: 500, image: failing-500s}]}
- {at: 10s, op: swap, pod: p1, names: [t], containers: [{name: z, cpu: 500}]}
- {at: 13s, op: expect, pod: p1, status: z=Ready}
