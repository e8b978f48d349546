violation: G4/PreStopSkipped
seed: 31
steps:
- {at: 577ms, op: create, pod: p8, containers: [{name: c9}]}
- {at: 1.656s, op: add, pod: p8, containers: [{name: c23, preStop: 23s}, {name: c24}, {name: c26}, {name: c28}, {name: c29}, {name: c30}, {name: c31}, {name: c32}, {name: c34}, {name: c35}, {name: c36}]}
- {at: 2.251s, op: remove, pod: p8, names: [c23]}
