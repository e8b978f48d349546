# Pod-level resources that were never allocated hid a running container from quota.
violation: G9/RunningUncharged
seed: 1
steps:
- {op: create, pod: p1, containers: [{name: c1, cpu: 125, memory: 12}, {name: c2, cpu: 125, memory: 76}]}
- {at: 5s, op: swap, pod: p1, names: [c2], cpu: 8000, memory: 14, containers: [{name: c3, cpu: 4125, memory: 2}]}
