violation: Lifecycle/RanTwice
seed: 4
upstream: true
without: interrupted-eviction
steps:
- {op: create, pod: p1, restart: Never, containers: [{name: a}, {name: b, stopAfter: 20s}]}
- {at: 5.51s, op: memoryPressure, for: 7s}
- {at: 10.668s, op: crashKubelet, for: 3s}
