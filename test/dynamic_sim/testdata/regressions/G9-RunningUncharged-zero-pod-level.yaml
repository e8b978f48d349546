# A pod-level request of 0 in the actuated state hid the requests of terminating containers.
violation: G9/RunningUnchargedByScheduler
seed: 1
steps:
- {op: create, pod: p1, containers: [{name: c1, cpu: 125}]}
- {at: 5s, op: swap, pod: p1, cpu: 500}
- {at: 10s, op: add, pod: p1, containers: [{name: c2, cpu: 125, memory: 76, stopAfter: 25s}, {name: c3, cpu: 125, memory: 12}]}
- {at: 15s, op: remove, pod: p1, names: [c2]}
- {at: 20s, op: swap, pod: p1, cpu: 8000, memory: 14}
