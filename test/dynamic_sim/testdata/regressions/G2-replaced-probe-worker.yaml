violation: G2/BlockedAfterNewSandbox
seed: 5743
steps:
- {op: create, pod: p1, containers: [{name: c2}]}
- {at: 614ms, op: killSandbox, pod: p1}
- {at: 3.074s, op: debug, pod: p1, containers: [{name: debug14}]}
- {at: 3.155s, op: add, pod: p1, containers: [{name: c16, probes: [startup]}]}
- {at: 3.61s, op: remove, pod: p1, names: [c16]}
- {at: 3.614s, op: revert, pod: p1}
