# RestartAllContainers reruns a completed container, which had released its resources.
violation: G3/WaitsNeedlessly
seed: 1
steps:
- {op: create, pod: p1, restart: OnFailure, grace: 120, containers: [{name: main, postStart: 30s}, {name: done, memory: 300}]}
- {at: 40s, op: add, pod: p1, containers: [{name: rule, restartAll: true}]}
- {at: 45s, op: exit, pod: p1, names: [done]}
- {at: 50s, op: exit, pod: p1, names: [rule], exitCode: 42}
- {at: 55s, op: add, pod: p1, containers: [{name: slow, memory: 150, stopAfter: 1h}]}
- {at: 58s, op: remove, pod: p1, names: [slow]}
