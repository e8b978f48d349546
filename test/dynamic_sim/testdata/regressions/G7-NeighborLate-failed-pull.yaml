# The first addition arrived between a failed restart and its retry, and doubled the backoff.
violation: G7/NeighborLate
seed: 1799093375656
neighbors: true
steps:
- {op: create, pod: p1, containers: [{name: c2, restart: Always, memory: 100, restartOnResize: true, restartRule: true, ruleOnAnyFailure: true, probes: [liveness, readiness]}]}
- {op: crashKubelet, for: 3.313s}
- {op: resize, pod: p1, updates: [{name: c2, memory: 150}]}
- {op: failProbe, pod: p1, names: [c2], call: liveness}
- {op: add, pod: p1, containers: [{name: c5, image: v19, postStart: 21s, probes: [readiness]}], exempt: [c5], delay: 4.151s}
- {op: setImage, pod: p1, updates: [{name: c2, image: failing-7.237s}]}
