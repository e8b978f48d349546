violation: Lifecycle/RanTwice
seed: 79
steps:
- {op: create, pod: p1, containers: [{name: c2}]}
- {at: 1.272s, op: add, pod: p1, containers: [{name: c24, restart: Never}]}
- {at: 2.166s, op: killSandbox, pod: p1}
