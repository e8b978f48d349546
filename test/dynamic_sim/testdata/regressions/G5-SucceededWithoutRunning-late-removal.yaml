violation: G5/SucceededWithoutRunning
seed: 77190000244
steps:
- {op: create, pod: p1, restart: Never, containers: [{name: c4}]}
- {at: 1.676s, op: add, pod: p1, containers: [{name: c24, temporary: attached, stopAfter: 1h0m0s}]}
- {at: 2.403s, op: add, pod: p1, containers: [{name: c42, exitAfter: 1.29s}]}
- {at: 3.365s, op: remove, pod: p1, names: [c4]}
- {at: 3.744s, op: remove, pod: p1, names: [c42]}
