# A retry is not charged again, and a conflict is refunded.
violation: G9/DeniedAlthoughItFits
seed: 1
steps:
- {op: setQuota, memory: 100}
- {op: create, pod: p1, containers: [{name: a, memory: 10}]}
- {op: create, pod: p2, containers: [{name: b, memory: 10}]}
- {at: 10s, op: add, pod: p1, containers: [{name: c, memory: 60}], conflicts: 2, for: 10ms}
- {at: 15s, op: remove, pod: p1, names: [c]}
- {at: 25s, op: add, pod: p1, containers: [{name: d, memory: 60}], conflicts: 1, precondition: true}
- {at: 40s, op: add, pod: p1, containers: [{name: e, memory: 60}], conflicts: 1, for: 3s, rival: p2}
