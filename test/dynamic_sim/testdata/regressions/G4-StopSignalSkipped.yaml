violation: G4/StopSignalSkipped
seed: 18
steps:
- {op: create, pod: p1, containers: [{name: c2}]}
- {at: 836ms, op: swap, pod: p1, containers: [{name: c97}, {name: c98}, {name: c99}, {name: c100}, {name: c101}, {name: c102}, {name: c103}, {name: c104}, {name: c105}]}
- {at: 1.21s, op: remove, pod: p1, names: [c99]}
