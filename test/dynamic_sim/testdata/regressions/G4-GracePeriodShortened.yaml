violation: G4/GracePeriodShortened
seed: 313
steps:
- {at: 995ms, op: create, pod: p14, containers: [{name: c15}]}
- {at: 2.676s, op: add, pod: p14, containers: [{name: c83}, {name: c85}, {name: c86, stopAfter: 1h0m0s}, {name: c88}, {name: c89}, {name: c90}, {name: c91}, {name: c92}, {name: c95}]}
- {at: 2.961s, op: remove, pod: p14, names: [c86, c92]}
