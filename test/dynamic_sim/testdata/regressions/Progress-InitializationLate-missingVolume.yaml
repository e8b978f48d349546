# In the new sandbox, the init container completes, but no regular container can be created.
violation: Progress/InitializationLate
seed: 1799061819407
steps:
- {op: create, pod: p1, init: [{name: init, exitAfter: 1s}], containers: [{name: a}]}
- {at: 10s, op: swap, pod: p1, names: [a], containers: [{name: b, volume: missing}]}
- {at: 20s, op: killSandbox, pod: p1}
- {at: 3m0s, op: add, pod: p1, containers: [{name: c}]}
- {at: 3m6s, op: expect, pod: p1, status: c=Ready}
