# In a plain pod, a completed container keeps only the worker of its startup probe. If it runs
# again, it has no other probes. An original container of a dynamic pod must behave the same.
violation: Progress/UpdateLate
seed: 2
steps:
- {op: create, pod: p1, containers: [{name: a, restart: Always, restartAll: true}, {name: once, restart: Never, probes: [startup, liveness, readiness]}]}
- {at: 20s, op: add, pod: p1, containers: [{name: task}]}
- {at: 40s, op: exit, pod: p1, names: [once]}
- {at: 1m10s, op: exit, pod: p1, names: [a], exitCode: 42}
- {at: 1m40s, op: failProbe, pod: p1, names: [once], call: liveness}
