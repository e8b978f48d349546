# If a pod is evicted while removed containers terminate, its final status can list more than ten.
violation: Retention/TooManyStatuses
seed: 1113
steps:
- {at: 606ms, op: create, pod: p55, restart: OnFailure, containers: [{name: c57}]}
- {at: 1.862s, op: add, pod: p55, containers: [{name: c59}]}
- {at: 2.062s, op: add, pod: p55, containers: [{name: c61}]}
- {at: 2.923s, op: remove, pod: p55, names: [c61]}
- {at: 3.203s, op: add, pod: p55, containers: [{name: c63}, {name: c64}, {name: c65}]}
- {at: 3.84s, op: remove, pod: p55, names: [c63, c64, c65]}
- {at: 3.856s, op: remove, pod: p55, names: [c59]}
- {at: 3.93s, op: add, pod: p55, containers: [{name: c71, postStart: 15s, postStartFails: true}]}
- {at: 6.774s, op: swap, pod: p55, containers: [{name: c115}]}
- {at: 6.856s, op: remove, pod: p55, names: [c115]}
- {at: 7.436s, op: swap, pod: p55, containers: [{name: c121}]}
- {at: 8.024s, op: remove, pod: p55, names: [c121]}
- {at: 8.343s, op: swap, pod: p55, containers: [{name: c128}]}
- {at: 9.644s, op: add, pod: p55, containers: [{name: c130}, {name: c131, stopAfter: 1h0m0s}]}
- {at: 10.487s, op: remove, pod: p55, names: [c131]}
- {at: 10.878s, op: add, pod: p55, containers: [{name: c133}]}
- {at: 10.949s, op: memoryPressure, for: 10s}
- {at: 11.207s, op: remove, pod: p55, names: [c133]}
- {at: 11.478s, op: remove, pod: p55, names: [c130]}
- {at: 11.543s, op: remove, pod: p55, names: [c128]}
