violation: G2/ResizeLate
seed: 1
upstream: true
asDynamic: true
without: unconfirmed-resize
steps:
- {op: create, pod: p1, containers: [{name: a, cpu: 125, memory: 100}]}
- {at: 5s, op: loseResponse, call: UpdateContainerResources, for: 5s}
- {at: 6s, op: resize, pod: p1, updates: [{name: a, cpu: 250}]}
- {at: 8s, op: resize, pod: p1, updates: [{name: a, cpu: 125}]}
