# After a restart, admission charged a pod for additions that were never allocated.
violation: Lifecycle/StoppedWithoutReason
seed: 8799
crio: true
steps:
- {op: create, pod: large, containers: [{name: c, cpu: 1750}]}
- {at: 933ms, op: create, pod: p4, containers: [{name: c6}, {name: c7, cpu: 250}]}
- {at: 1.648s, op: create, pod: p8, init: [{name: c9, restart: Always, cpu: 250}], containers: [{name: c10, cpu: 125}, {name: c11, cpu: 250}, {name: c12, cpu: 250}]}
- {at: 3.67s, op: add, pod: p8, containers: [{name: c14, cpu: 250}, {name: c15, cpu: 250}]}
- {at: 4.599s, op: crashKubelet, for: 7.71s}
- {at: 4.607s, op: add, pod: p4, containers: [{name: c21, cpu: 250}, {name: c22, cpu: 250}, {name: c23, cpu: 250}]}
- {at: 5.484s, op: remove, pod: p4, names: [c6]}
