# The slow probe made each sync start a worker for the fast probe, whose failure caused a sync.
violation: Lifecycle/HotLoop
seed: 2
steps:
- {op: create, pod: p1, containers: [{name: main}]}
- {at: 5s, op: add, pod: p1, containers: [{name: added, restart: Never, exitAfter: 3s, probes: [liveness, readiness], periods: {liveness: 8760h, readiness: 1s}}]}
- {at: 15s, op: add, pod: p1, containers: [{name: other}]}
