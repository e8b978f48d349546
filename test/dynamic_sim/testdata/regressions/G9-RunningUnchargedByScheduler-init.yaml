# A running init container is charged less as soon as its resize is allocated, as documented.
violation: G9/RunningUnchargedByScheduler
seed: 1799071320514
steps:
- {op: create, pod: p1, init: [{name: init2, memory: 300, exitAfter: 12s}], containers: [{name: c3}]}
- {at: 14.61s, op: add, pod: p1, containers: [{name: c90, restartAll: true}]}
- {at: 15.17s, op: exit, pod: p1, names: [c90], exitCode: 42}
- {at: 15.391s, op: resize, pod: p1, updates: [{name: init2, memory: 50}]}
