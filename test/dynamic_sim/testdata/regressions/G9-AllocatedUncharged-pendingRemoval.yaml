# The first removal is infeasible, so the Pod never becomes dynamic. Neither the spec nor the Pod
# cgroup has both the limit of c5 and the raised limit of the completed c6.
violation: G9/AllocatedUncharged
seed: 77235501362
steps:
- {at: 675ms, op: create, pod: p3, restart: Never, containers: [{name: c5, memory: 500}, {name: c6, memory: 120, probes: [liveness]}]}
- {at: 1.309s, op: failProbe, pod: p3, names: [c6], call: liveness}
- {at: 3.749s, op: resize, pod: p3, updates: [{name: c6, memory: 300}]}
- {at: 5.118s, op: swap, pod: p3, names: [c5], containers: [{name: c11, cpu: 4125}]}
