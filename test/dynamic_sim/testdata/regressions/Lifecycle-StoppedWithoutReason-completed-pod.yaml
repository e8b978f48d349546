violation: Lifecycle/StoppedWithoutReason
seed: 871873
steps:
- {op: create, pod: p1, restart: Never, init: [{name: c2, restart: Always}], containers: [{name: c3, probes: [liveness]}, {name: c4, probes: [liveness]}]}
- {at: 4.709s, op: swap, pod: p1, names: [c4]}
- {at: 4.897s, op: failProbe, pod: p1, names: [c3], call: liveness}
- {at: 6.428s, op: add, pod: p1, containers: [{name: c10}]}
- {at: 6.628s, op: remove, pod: p1, names: [c10]}
- {at: 6.628s, op: annotate, pod: p1}
- {at: 6.64s, op: add, pod: p1, containers: [{name: c13}]}
- {at: 6.996s, op: exit, pod: p1, names: [c2]}
