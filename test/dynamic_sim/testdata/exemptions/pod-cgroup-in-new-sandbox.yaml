# The pod cgroup misses a resize that coincides with a new sandbox. The rule therefore applies only
# to dynamic pods.
violation: G5/PodCgroupMismatch
seed: 1
upstream: true
asDynamic: true
steps:
- {op: create, pod: p1, containers: [{name: a, cpu: 125, memory: 100}]}
- {at: 9s, op: stall, call: StopPodSandbox, for: 4s}
- {at: 9.5s, op: stopSandbox, pod: p1}
- {at: 10s, op: fail, call: RunPodSandbox, for: 8s}
- {at: 12s, op: resize, pod: p1, updates: [{name: a, cpu: 250}]}
- {at: 5m0s, op: expect, pod: p1, status: a=Ready}
