violation: Trace/UnexpectedStatus
seed: 1
steps:
- {op: create, pod: p1, containers: [{name: a, cpu: 100, memory: 20000, restartOnResize: true, stopAfter: 5s}]}
- {op: create, pod: p2, containers: [{name: b, cpu: 100, memory: 100}]}
- {at: 35s, op: add, pod: p1, containers: [{name: x, cpu: 10, memory: 10}]}
- {at: 40s, op: resize, pod: p2, updates: [{name: b, memory: 20000}]}
- {at: 45s, op: resize, pod: p1, updates: [{name: a, memory: 200}]}
- {at: 60s, op: expect, pod: p2, status: generation=2/2 Ready}
