# The end of an exemption made a container ready whose probe had failed since before the restart.
violation: Readiness/ReadyAfterKubeletRestart
seed: 1
steps:
- {op: create, pod: p1, containers: [{name: c1}]}
- {at: 5s, op: add, pod: p1, containers: [{name: c2, probes: [readiness]}], exempt: [c2]}
- {at: 10s, op: failProbe, pod: p1, names: [c2], call: readiness}
- {at: 30s, op: crashKubelet, for: 1s}
- {at: 30.5s, op: annotate, pod: p1, unexempt: [c2]}
- {at: 50s, op: expect, pod: p1, status: c1=Ready c2=Running}
