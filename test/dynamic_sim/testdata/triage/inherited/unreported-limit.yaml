# The status of a plain pod omits an allocated limit until the kubelet has applied it.
violation: G9/AllocatedUncharged
seed: 1799068177972
steps:
- {op: create, pod: p1, containers: [{name: c2, memory: 120}]}
- {at: 11.359s, op: resize, pod: p1, updates: [{name: c2, memory: 150}]}
- {at: 12.025s, op: resize, pod: p1, updates: [{name: c2, memory: 80}]}
- {at: 12.042s, op: swap, pod: p1, updates: [{name: c2, memory: 50}]}
