# A sidecar lost its restart count in a new sandbox.
violation: G7/NeighborDiffers
seed: 2
neighbors: true
steps:
- {op: create, pod: p1, init: [{name: sidecar, restart: Always}], containers: [{name: main}]}
- {op: add, pod: p1, containers: [{name: added}], for: 1s}
- {op: killSandbox, pod: p1}
