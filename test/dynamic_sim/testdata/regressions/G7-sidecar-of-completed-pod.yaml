# A sidecar that had stopped because its pod had completed was reported as about to restart.
violation: Trace/UnexpectedStatus
seed: 2
steps:
- {op: create, pod: p1, restart: Never, init: [{name: s, restart: Always, stopAfter: 25s}, {name: t, restart: Always}], containers: [{name: a}]}
- {at: 10s, op: add, pod: p1, containers: [{name: b, exitAfter: 1s}]}
- {at: 20s, op: exit, pod: p1, names: [a]}
- {at: 23s, op: crashKubelet, for: 1s}
- {at: 35s, op: expect, pod: p1, status: t=Exited(0)}
