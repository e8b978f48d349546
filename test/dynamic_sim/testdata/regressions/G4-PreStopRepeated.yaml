violation: G4/PreStopRepeated
seed: 138
steps:
- {op: create, pod: p1, containers: [{name: c2}]}
- {at: 2.402s, op: add, pod: p1, containers: [{name: c25, stopAfter: 1h0m0s, preStop: 989ms}]}
- {at: 3.041s, op: setImage, pod: p1, updates: [{name: c25, image: v50}]}
- {at: 4.609s, op: remove, pod: p1, names: [c25]}
- {at: 4.968s, op: crashKubelet}
