violation: G3/ExceedsNode
seed: 1
upstream: true
asDynamic: true
without: force-deletion
steps:
- {op: create, pod: p1, containers: [{name: a, cpu: 2500, stopAfter: 20s}]}
- {at: 5s, op: forceDelete, pod: p1}
- {at: 6s, op: create, pod: p2, containers: [{name: b, cpu: 2500}]}
