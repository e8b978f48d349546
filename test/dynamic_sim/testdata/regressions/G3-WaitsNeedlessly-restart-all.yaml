# RestartAllContainers deleted the runtime container, so the restart counted as a first start.
violation: G3/WaitsNeedlessly
seed: 20270106442
steps:
- {at: 805ms, op: create, pod: p46, grace: 60, containers: [{name: c48}, {name: c49, memory: 300}]}
- {at: 1.386s, op: add, pod: p46, containers: [{name: c56, restartAll: true}]}
- {at: 2.245s, op: exit, pod: p46, names: [c56], exitCode: 42}
- {at: 2.391s, op: setImage, pod: p46, updates: [{name: c48, image: slow-36s}]}
- {at: 2.419s, op: swap, pod: p46, containers: [{name: c64, memory: 150, stopAfter: 1h0m0s}]}
- {at: 2.85s, op: remove, pod: p46, names: [c64]}
