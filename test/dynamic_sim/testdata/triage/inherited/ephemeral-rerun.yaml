# An interrupted eviction also reruns an ephemeral container, whose status cannot show that.
violation: G5/StatusRejected
seed: 1799071320447
crio: true
steps:
- {op: create, pod: p1, containers: [{name: c3, preStop: 33s}]}
- {at: 28.902s, op: debug, pod: p1, containers: [{name: debug28, exitAfter: 1s}]}
- {at: 34.167s, op: memoryPressure, for: 10s}
- {at: 34.833s, op: killSandbox, pod: p1}
- {at: 1m0.273s, op: crashKubelet}
