violation: G4/GracePeriodExtended
seed: 32
steps:
- {at: 67ms, op: create, pod: p4, containers: [{name: c5, stopAfter: 1h0m0s, preStop: 13s}, {name: c6}]}
- {at: 668ms, op: setImage, pod: p4, updates: [{name: c5, image: v10}]}
- {at: 859ms, op: remove, pod: p4, names: [c5]}
- {at: 9.274s, op: crashKubelet}
