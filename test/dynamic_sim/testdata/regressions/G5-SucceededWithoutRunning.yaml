violation: G5/SucceededWithoutRunning
seed: 16
steps:
- {at: 640ms, op: create, pod: p6, restart: Never, containers: [{name: c8}]}
- {at: 5.778s, op: add, pod: p6, containers: [{name: c13, probes: [startup, readiness]}]}
- {at: 11.033s, op: exit, pod: p6, names: [c8, c13]}
- {at: 11.113s, op: add, pod: p6, containers: [{name: c25}]}
