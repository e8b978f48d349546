violation: Progress/ResizeConditionStuck
seed: 7
steps:
- {at: 739ms, op: create, pod: p75, containers: [{name: c77}, {name: c78}]}
- {at: 1.464s, op: swap, pod: p75, names: [c78], containers: [{name: c81}, {name: c82}, {name: c83}, {name: c84}, {name: c85}]}
- {at: 1.528s, op: remove, pod: p75, names: [c81, c82, c83, c84, c85]}
- {at: 1.882s, op: swap, pod: p75, containers: [{name: c97}, {name: c98}, {name: c99}]}
- {at: 2.201s, op: remove, pod: p75, names: [c97, c98, c99]}
- {at: 2.42s, op: swap, pod: p75, containers: [{name: c101}]}
- {at: 3.012s, op: revert, pod: p75}
- {at: 3.528s, op: add, pod: p75, containers: [{name: c103}]}
- {at: 4.079s, op: remove, pod: p75, names: [c103]}
