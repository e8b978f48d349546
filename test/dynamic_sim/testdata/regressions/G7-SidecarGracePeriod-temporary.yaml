# In a deletion, a temporary container used up the grace periods of both sidecars.
violation: G7/NeighborDiffers
seed: 1
neighbors: true
steps:
- {at: 5s, op: create, pod: p1, grace: 30, init: [{name: s, restart: Always, preStop: 3s, stopAfter: 8s}, {name: t, restart: Always, stopAfter: 8s}], containers: [{name: a, stopAfter: 5s}]}
- {at: 5s, op: add, pod: p1, containers: [{name: b, temporary: logged, stopAfter: 1h}], exempt: [b], for: 5s}
- {at: 5s, op: delete, pod: p1}
