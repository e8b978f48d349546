# The sandbox dies during the start of an added container, and no regular container will run again.
# A plain pod restarts its sidecar in a new sandbox before it fails. A dynamic pod fails at once.
violation: G7/NeighborDiffers
seed: 1799216898481
neighbors: true
steps:
- {op: create, pod: p1, init: [{name: c4, restart: Always}], containers: [{name: c2, restart: Never, stopCode: 143}]}
- {op: add, pod: p1, containers: [{name: c7, restart: Never, temporary: attached, postStart: 10s}], for: 2s}
- {op: killSandbox, pod: p1}
