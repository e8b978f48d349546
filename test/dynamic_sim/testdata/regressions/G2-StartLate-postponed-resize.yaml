# The next kubelet postponed the resize that a container had been stopped for, and did not restart
# the container when it exited.
violation: G2/StartLate
seed: 1799215734934
steps:
- {op: create, pod: p1, restart: OnFailure, containers: [{name: c3, restartOnResize: true, stopAfter: 14s}, {name: c4, memory: 50, preStop: 34s}]}
- {at: 2.478s, op: swap, pod: p1, names: [c4], containers: [{name: c7, memory: 100}]}
- {at: 2.869s, op: swap, pod: p1, containers: [{name: c19, memory: 300}], updates: [{name: c3, memory: 150}]}
- {at: 2.893s, op: remove, pod: p1, names: [c19]}
- {at: 3.548s, op: crashKubelet}
