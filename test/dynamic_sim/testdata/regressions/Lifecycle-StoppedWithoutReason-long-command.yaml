# The kubelet must stop a temporary container when the workload completes, also if that container
# has run for over a minute. Without events, the kubelet notices the exit up to a second late.
violation: Lifecycle/StoppedWithoutReason
crio: true
steps:
- {op: create, pod: p1, restart: Never, grace: 15, containers: [{name: c2, exitAfter: 1m30.1s}]}
- {at: 5s, op: add, pod: p1, containers: [{name: c3, restart: Never, temporary: logged}]}
- {at: 1m40s, op: delete, pod: p1}
