violation: G5/ContainerCgroupMismatch
seed: 39
steps:
- {at: 964ms, op: create, pod: p71, containers: [{name: c73, memory: 150}]}
- {at: 2.382s, op: add, pod: p71, containers: [{name: c77, postStart: 31s}]}
- {at: 2.484s, op: resize, pod: p71, updates: [{name: c77, cpu: 250}]}
