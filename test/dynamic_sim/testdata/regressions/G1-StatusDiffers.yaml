violation: G1/StatusDiffers
seed: 145
differential: true
steps:
- {op: create, pod: p1, containers: [{name: c2, memory: 80}, {name: c3}]}
- {op: resize, pod: p1, updates: [{name: c2, cpu: 375}]}
