# A sync that had begun before the addition saw the status of the discarded namesake, so the new
# container inherited its restart backoff.
violation: G2/StartLate
seed: 1799215734662
steps:
- {at: 3.263s, op: create, pod: p4, grace: 1, containers: [{name: c7}]}
- {at: 5.445s, op: add, pod: p4, containers: [{name: c11, exitAfter: 21s}]}
- {at: 10.199s, op: add, pod: p4, containers: [{name: c13, stopAfter: 12s, preStop: 21s}]}
- {at: 26.354s, op: remove, pod: p4, names: [c13]}
- {at: 27.551s, op: remove, pod: p4, names: [c11], discard: [c11]}
- {at: 29.69s, op: revert, pod: p4}
