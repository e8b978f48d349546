# Kubernetes 1.37 has this gap too, but guarantees.md does not allow it in a dynamically updated
# pod.
violation: G9/CgroupUncharged
seed: 1
asDynamic: true
steps:
- {op: create, pod: p1, memory: 128, init: [{name: s, restart: Always}, {name: i}], containers: [{name: a}]}
- {at: 20s, op: useMemory, pod: p1, names: [s]}
- {at: 21s, op: resize, pod: p1, memory: 32}
