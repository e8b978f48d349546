violation: Lifecycle/RanTwice
seed: 1
steps:
- {op: create, pod: p1, containers: [{name: a}]}
- {at: 5s, op: add, pod: p1, containers: [{name: b, restart: Never, preStop: 5s, exitAfter: 60s}]}
- {at: 20s, op: setImage, pod: p1, updates: [{name: b, image: v2}]}
- {at: 22s, op: crashKubelet, for: 3s}
- {at: 23s, op: setImage, pod: p1, updates: [{name: b, image: v1}]}
