violation: G2/ResizeLate
seed: 1
steps:
- {op: create, pod: p1, init: [{name: s, restart: Always, cpu: 125, probes: [liveness]}], containers: [{name: a, cpu: 125}]}
- {at: 5s, op: add, pod: p1, containers: [{name: b}]}
- {at: 20s, op: crashKubelet, for: 3s}
- {at: 21s, op: resize, pod: p1, updates: [{name: s, cpu: 250}]}
