violation: G6/TooManyStarts
seed: 51
steps:
- {at: 80ms, op: create, pod: p5, containers: [{name: c8}]}
- {at: 1.487s, op: add, pod: p5, containers: [{name: c36}, {name: c37}, {name: c38}, {name: c39}, {name: c40}, {name: c41}, {name: c42}, {name: c43}, {name: c44}, {name: c45}, {name: c46}, {name: c47}, {name: c48}, {name: c49}, {name: c50}, {name: c51}, {name: c52}]}
