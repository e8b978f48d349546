violation: G4/PreStopRepeated
seed: 1
steps:
- {op: create, pod: p1, containers: [{name: a}]}
- {at: 5s, op: add, pod: p1, containers: [{name: b, preStop: 2s, stopAfter: 100s}]}
- {at: 10s, op: setImage, pod: p1, updates: [{name: b, image: v2}]}
- {at: 20s, op: forceDelete, pod: p1}
