# The limit of a sidecar raised the pod cgroup above the pod-level limit.
violation: G9/RunningUncharged
seed: 1139
crio: true
steps:
- {at: 693ms, op: create, pod: p8, memory: 2000, init: [{name: c10, restart: Always, cpu: 125, zeroRequests: true}], containers: [{name: c11}, {name: c12}]}
- {at: 2.875s, op: remove, pod: p8, names: [c12]}
- {at: 3.837s, op: resize, pod: p8, cpu: 1250, updates: [{name: c10, cpu: 1500}]}
