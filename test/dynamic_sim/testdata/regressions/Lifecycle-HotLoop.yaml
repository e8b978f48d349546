violation: Lifecycle/HotLoop
seed: 61
steps:
- {at: 556ms, op: create, pod: p7, containers: [{name: c9}]}
- {at: 1.49s, op: fail, call: StopContainer, for: 10.391s}
- {at: 2.439s, op: add, pod: p7, containers: [{name: c67}]}
- {at: 2.458s, op: setImage, pod: p7, updates: [{name: c9, image: v43}, {name: c67, image: v52}]}
