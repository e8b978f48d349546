violation: Lifecycle/InheritedRestartCount
seed: 5509
steps:
- {op: create, pod: p1, containers: [{name: c2}]}
- {at: 1.494s, op: add, pod: p1, containers: [{name: c7, stopAfter: 23s}]}
- {at: 1.597s, op: remove, pod: p1, names: [c7]}
- {at: 1.624s, op: add, pod: p1, containers: [{name: c27}, {name: c7}]}
- {at: 2.136s, op: deleteRemoved, pod: p1}
