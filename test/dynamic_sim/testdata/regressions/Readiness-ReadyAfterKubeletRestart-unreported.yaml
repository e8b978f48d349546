# The container had no status yet when the kubelet restarted.
violation: Readiness/ReadyAfterKubeletRestart
seed: 1
steps:
- {op: create, pod: p1, containers: [{name: c1}]}
- {at: 4s, op: fail, call: PatchStatus, for: 5s}
- {at: 5s, op: add, pod: p1, containers: [{name: c2, probes: [readiness], periods: {readiness: 60s}}], exempt: [c2]}
- {at: 6s, op: failProbe, pod: p1, names: [c2], call: readiness}
- {at: 8s, op: crashKubelet, for: 20s}
