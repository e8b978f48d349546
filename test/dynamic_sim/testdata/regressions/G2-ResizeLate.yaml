violation: G2/ResizeLate
seed: 458
steps:
- {at: 513ms, op: create, pod: p13, memory: 2000, containers: [{name: c14}]}
- {at: 1.445s, op: add, pod: p13, containers: [{name: c75, preStop: 14s}]}
- {at: 1.571s, op: remove, pod: p13, names: [c75]}
- {at: 2.272s, op: resize, pod: p13, memory: 1500}
