# While the worker of its startup probe remains, a plain Pod gets no new worker for the liveness
# probe of c2. With the feature gate, it got one in each sync, whose failure caused the next sync.
violation: Lifecycle/HotLoop
seed: 77213000610
steps:
- {at: 10s, op: create, pod: p1, restart: Never, containers: [{name: c2, probes: [startup, liveness]}, {name: c3, restart: Always}]}
- {at: 1m50s, op: stopSandbox, pod: p1}
