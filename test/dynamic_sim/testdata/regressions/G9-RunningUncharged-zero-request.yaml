# While its resize waited, a container with a CPU request of 0 restarted with a request.
violation: G9/RunningUncharged
seed: 5814
steps:
- {op: create, pod: p1, containers: [{name: c4, memory: 300}]}
- {at: 1.343s, op: add, pod: p1, containers: [{name: c8, memory: 80, stopAfter: 36s}]}
- {at: 2.147s, op: remove, pod: p1, names: [c8]}
- {at: 2.167s, op: add, pod: p1, containers: [{name: c11, cpu: 250, zeroRequests: true, exitAfter: 1.062s}]}
- {at: 2.18s, op: resize, pod: p1, updates: [{name: c11, memory: 500}]}
