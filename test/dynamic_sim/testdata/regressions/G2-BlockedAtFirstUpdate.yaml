violation: G2/BlockedAtFirstUpdate
seed: 13
steps:
- {at: 303ms, op: create, pod: p93, containers: [{name: c96, stopAfter: 1h0m0s, probes: [liveness]}]}
- {at: 861ms, op: failProbe, pod: p93, names: [c96], call: liveness}
- {at: 4.607s, op: add, pod: p93, containers: [{name: c98}]}
