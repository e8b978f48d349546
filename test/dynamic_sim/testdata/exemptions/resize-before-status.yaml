# A decrease before the pod's first status lowers its charge at once.
violation: G9/AllocatedUncharged
seed: 1
upstream: true
asDynamic: true
without: resize-before-status
steps:
- {op: fail, call: GetPod, for: 8s}
- {at: 1s, op: create, pod: p1, containers: [{name: a, memory: 80}]}
- {at: 2s, op: resize, pod: p1, updates: [{name: a, memory: 40}]}
