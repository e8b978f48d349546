# The first addition interrupted the sync that replaced the sandbox. The sidecar lost its restart
# count.
violation: G7/NeighborDiffers
seed: 1799076304211
neighbors: true
crio: true
steps:
- {op: create, pod: p1, init: [{name: c3, restart: Always}], containers: [{name: c2}]}
- {op: add, pod: p1, containers: [{name: c5}]}
- {op: stopSandbox, pod: p1}
