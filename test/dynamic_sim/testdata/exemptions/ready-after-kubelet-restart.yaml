violation: Readiness/ReadyAfterKubeletRestart
seed: 1
upstream: true
asDynamic: true
without: ready-after-kubelet-restart
steps:
- {op: create, pod: p1, containers: [{name: a, probes: [readiness], periods: {readiness: 1s}}]}
- {at: 2s, op: failProbe, pod: p1, names: [a], call: readiness}
- {at: 5s, op: crashKubelet, for: 1s}
