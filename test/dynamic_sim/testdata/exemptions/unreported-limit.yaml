# The status of a plain pod omits an allocated limit until the kubelet has applied it.
violation: G9/AllocatedUncharged
seed: 1798865322602
upstream: true
asDynamic: true
steps:
- {op: create, pod: p1, containers: [{name: c4, memory: 80}]}
- {at: 758ms, op: killSandbox, pod: p1}
- {at: 1.437s, op: resize, pod: p1, updates: [{name: c4, memory: 200}]}
- {at: 1.467s, op: resize, pod: p1, updates: [{name: c4, cpu: 4125, memory: 50}]}
