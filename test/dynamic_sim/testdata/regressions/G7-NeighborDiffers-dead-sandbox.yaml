# A relist in progress shows a dead sandbox whose containers still run.
violation: G7/NeighborDiffers
seed: 1798809784336
neighbors: true
steps:
- {op: create, pod: p1, grace: 30, containers: [{name: c2, cpu: 125, memory: 100, postStart: 1.785s, probes: [liveness, readiness]}, {name: c3, cpu: 125, memory: 100, restartOnResize: true, preStop: 213ms, probes: [liveness, readiness]}]}
- {op: add, pod: p1, containers: [{name: c4, image: v94, postStart: 24s, preStop: 688ms}], for: 2.755s}
- {op: remove, pod: p1, names: [c4], for: 2.77s}
- {op: failProbe, pod: p1, names: [c2], call: liveness}
- {op: add, pod: p1, containers: [{name: c5, image: v93, preStop: 661ms}], for: 202ms}
- {op: add, pod: p1, containers: [{name: c6, image: v26, exitAfter: 25s, exitCode: 1}], for: 1.732s}
- {op: failProbe, pod: p1, names: [c3], call: liveness}
- {op: remove, pod: p1, names: [c5, c6], for: 762ms}
- {op: stopSandbox, pod: p1}
- {op: add, pod: p1, containers: [{name: c7, image: v74, postStart: 24s}], for: 2.688s}
- {op: add, pod: p1, containers: [{name: c8, image: v2, preStop: 26s, probeGrace: 3600}], for: 2.507s}
- {op: resize, pod: p1, updates: [{name: c2, memory: 150}]}
- {op: add, pod: p1, containers: [{name: c9, image: v58, preStop: 21s, probeGrace: 3600}], for: 1.331s}
- {op: remove, pod: p1, names: [c7, c8, c9], for: 2.844s}
- {op: failProbe, pod: p1, names: [c2], call: liveness}
