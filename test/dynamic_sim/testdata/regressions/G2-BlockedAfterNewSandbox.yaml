violation: G2/BlockedAfterNewSandbox
seed: 13
steps:
- {op: create, pod: p1, containers: [{name: c2}]}
- {at: 446ms, op: swap, pod: p1, containers: [{name: c24, image: slow-26s}]}
- {at: 887ms, op: crashKubelet, for: 1.178s}
- {at: 1.746s, op: stopSandbox, pod: p1}
