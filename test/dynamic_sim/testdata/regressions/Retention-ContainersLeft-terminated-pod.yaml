violation: Retention/ContainersLeft
seed: 1
steps:
- {op: create, pod: p1, grace: 15, containers: [{name: a}]}
- {at: 5s, op: add, pod: p1, containers: [{name: c1, stopAfter: 5s}, {name: c2, stopAfter: 5s}, {name: c3, stopAfter: 5s}, {name: c4, stopAfter: 5s}, {name: c5, stopAfter: 5s}, {name: c6, stopAfter: 5s}, {name: c7, stopAfter: 5s}, {name: c8, stopAfter: 5s}, {name: c9, stopAfter: 5s}, {name: c10, stopAfter: 5s}, {name: c11, stopAfter: 5s}, {name: c12, stopAfter: 5s}]}
- {at: 10s, op: remove, pod: p1, names: [c1, c2, c3, c4, c5, c6, c7, c8, c9, c10, c11, c12]}
- {at: 11s, op: fail, call: RemoveContainer, for: 20s}
- {at: 12s, op: setDeadline, pod: p1}
