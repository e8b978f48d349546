violation: Lifecycle/StoppedWithoutReason
seed: 1
upstream: true
without: failed-inspection
steps:
- {op: create, pod: p1, restart: Never, containers: [{name: a, cpu: 2500, exitAfter: 1s}]}
- {at: 10s, op: create, pod: p2, containers: [{name: b, cpu: 2500}]}
- {at: 20s, op: crashKubelet, for: 1s}
- {at: 20.1s, op: fail, call: ContainerStatus, for: 5s}
