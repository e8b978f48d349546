violation: G1/StatusDiffers
seed: 1
differential: true
steps:
- {op: create, pod: p1, containers: [{name: a, cpu: 2500}, {name: b, cpu: 125}]}
- {op: resize, pod: p1, updates: [{name: b, cpu: 2500}]}
