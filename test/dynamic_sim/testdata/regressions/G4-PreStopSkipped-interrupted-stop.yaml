violation: G4/PreStopSkipped
seed: 1
steps:
- {op: create, pod: p1, grace: 30, containers: [{name: c1}, {name: c2, image: v1, preStop: 10s, stopAfter: 5s}]}
- {at: 5s, op: setImage, pod: p1, updates: [{name: c2, image: v2}]}
- {at: 7s, op: setImage, pod: p1, updates: [{name: c2, image: v1}]}
- {at: 8s, op: crashKubelet, for: 2s}
- {at: 5m, op: remove, pod: p1, names: [c2]}
