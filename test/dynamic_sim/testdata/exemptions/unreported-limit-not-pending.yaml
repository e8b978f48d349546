# A decrease between an increase and its status lowers the charge below the allocated limit.
violation: G9/AllocatedUncharged
seed: 1799068177972
upstream: true
asDynamic: true
steps:
- {op: create, pod: p1, containers: [{name: a, memory: 120}]}
- {at: 10s, op: fail, call: UpdateContainerResources, for: 5s}
- {at: 11s, op: resize, pod: p1, updates: [{name: a, memory: 150}]}
- {at: 12s, op: resize, pod: p1, updates: [{name: a, memory: 80}]}
