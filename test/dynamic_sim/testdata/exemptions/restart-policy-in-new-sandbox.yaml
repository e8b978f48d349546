# In a new sandbox, the kubelet ignores the restart policy of a container. Outside the
# comparisons, a pod's original regular containers therefore have no restart policy of their own.
violation: Lifecycle/RanTwice
seed: 1
upstream: true
steps:
- {op: create, pod: p1, containers: [{name: a}, {name: once, restart: Never, exitAfter: 1s}]}
- {at: 10s, op: stopSandbox, pod: p1}
