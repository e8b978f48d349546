# After a restart, the kubelet reports a generation before it allocates that generation's resize.
# The rule therefore applies only to dynamic pods.
violation: G5/ContainerCgroupMismatch
seed: 1
upstream: true
asDynamic: true
steps:
- {op: create, pod: p1, containers: [{name: a, cpu: 125, memory: 100}, {name: b, cpu: 125, memory: 100, postStart: 20s}]}
- {at: 5s, op: crashKubelet, for: 2s}
- {at: 6s, op: resize, pod: p1, updates: [{name: a, cpu: 250}]}
- {at: 30s, op: exit, pod: p1, names: [b]}
