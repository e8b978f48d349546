violation: Lifecycle/RanTwice
seed: 86
upstream: true
without: exit-before-stop
steps:
- {op: create, pod: p1, restart: OnFailure, containers: [{name: a}, {name: b}]}
- {at: 5s, op: killSandbox, pod: p1}
- {at: 5.103s, op: exit, pod: p1, names: [a]}
