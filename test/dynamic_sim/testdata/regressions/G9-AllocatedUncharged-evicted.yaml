# The eviction ends allocation after an addition, and before a sync has grown the pod cgroup. The
# status of the terminating pod must still report the limit of that addition.
violation: G9/AllocatedUncharged
seed: 4
steps:
- {at: 6.983s, op: create, pod: p13, containers: [{name: c14}]}
- {at: 40.314s, op: create, pod: p39, containers: [{name: c40, memory: 80, stopAfter: 1h0m0s}]}
- {at: 1m13.842s, op: memoryPressure, for: 10s}
- {at: 1m16.472s, op: killSandbox, pod: p39}
- {at: 1m21.022s, op: add, pod: p39, containers: [{name: c97, memory: 80}]}
- {at: 1m21.453s, op: remove, pod: p39, names: [c97]}
