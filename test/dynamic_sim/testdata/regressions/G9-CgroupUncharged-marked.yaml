# A resize marks a pod, but does not make it dynamic. While the pod was Pending, quota released a
# limit that the memory usage of a sidecar kept up.
violation: G9/CgroupUncharged
seed: 1
steps:
- {op: create, pod: p1, memory: 32, init: [{name: s, restart: Always}, {name: i}], containers: [{name: a}]}
- {at: 10s, op: swap, pod: p1, memory: 128}
- {at: 20s, op: useMemory, pod: p1, names: [s]}
- {at: 21s, op: swap, pod: p1, memory: 32}
