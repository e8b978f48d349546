violation: G9/ChargeNotAdmitted
seed: 1
upstream: true
asDynamic: true
without: first-request
steps:
- {op: create, pod: p1, containers: [{name: a, memory: 120}, {name: b, cpu: 125}]}
- {at: 5s, op: resize, pod: p1, updates: [{name: a, memory: 50}, {name: b, memory: 50}]}
