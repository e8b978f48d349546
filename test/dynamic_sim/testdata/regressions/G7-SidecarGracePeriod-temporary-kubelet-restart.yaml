# The hook had checkpointed the end of the sidecar's grace period, without the later extension.
violation: Trace/UnexpectedStatus
seed: 1
steps:
- {op: create, pod: p1, restart: Never, grace: 30, init: [{name: s, restart: Always, preStop: 1s, stopAfter: 20s}], containers: [{name: a}]}
- {at: 10s, op: add, pod: p1, containers: [{name: b, temporary: logged, stopAfter: 1h}]}
- {at: 20s, op: exit, pod: p1, names: [a]}
- {at: 45s, op: crashKubelet, for: 1s}
- {at: 90s, op: expect, pod: p1, status: s=Exited(0)}
