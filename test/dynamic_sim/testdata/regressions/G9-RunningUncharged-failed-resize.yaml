violation: G9/RunningUncharged
seed: 1
steps:
- {op: create, pod: p1, containers: [{name: a, cpu: 100, memory: 20000}]}
- {at: 5s, op: add, pod: p1, containers: [{name: x, cpu: 10, memory: 10}]}
- {at: 8s, op: useMemory, pod: p1, names: [a]}
- {at: 10s, op: resize, pod: p1, updates: [{name: a, memory: 200}]}
- {at: 60s, op: create, pod: p2, containers: [{name: b, cpu: 100, memory: 20000}]}
