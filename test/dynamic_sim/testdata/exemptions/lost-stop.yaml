# If the runtime is down when a pod is deleted, a sidecar can stop first. The violation is not
# always inherited, because a plain pod and a dynamic pod wait for the runtime at different moments.
violation: Lifecycle/SidecarStoppedFirst
seed: 1799076301217
upstream: true
without: lost-stop
steps:
- {op: create, pod: p1, init: [{name: c3, restart: Always}], containers: [{name: c4}]}
- {at: 4.147s, op: crashRuntime, for: 4.964s}
- {at: 4.232s, op: delete, pod: p1}
