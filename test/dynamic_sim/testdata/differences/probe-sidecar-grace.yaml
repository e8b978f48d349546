# A plain pod stops its last container together with the sandbox, so the sidecar's grace period
# includes that stop. A dynamic pod stops the sandbox afterward, with the whole grace period.
violation: G7/NeighborDiffers
seed: 1
neighbors: true
steps:
- {at: 5s, op: create, pod: p1, restart: Never, grace: 30, init: [{name: c3, restart: Always}], containers: [{name: c2, stopAfter: 5s, probes: [liveness]}]}
- {at: 5s, op: add, pod: p1, containers: [{name: c4}], exempt: [c4], for: 3s}
- {at: 5s, op: remove, pod: p1, names: [c4], for: 12s}
- {at: 5s, op: failProbe, pod: p1, names: [c2], call: liveness}
