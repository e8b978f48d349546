# If the runtime is down when a pod is deleted, a sidecar can stop first.
violation: Lifecycle/SidecarStoppedFirst
seed: 1799076301217
steps:
- {op: create, pod: p1, init: [{name: c3, restart: Always}], containers: [{name: c4}]}
- {at: 4.147s, op: crashRuntime, for: 4.964s}
- {at: 4.232s, op: delete, pod: p1}
