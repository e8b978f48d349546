# Canceled starts fill the retention limit just as the user discards, which is a documented
# exception.
violation: Discard/StatusReturned
seed: 36
steps:
- {op: create, pod: p, containers: [{name: main}]}
- {at: 2s, op: add, pod: p, containers: [{name: a0}, {name: a1}, {name: a2}, {name: a3}, {name: a4}, {name: a5}, {name: a6}, {name: a7}, {name: a8}, {name: a9}]}
- {at: 5s, op: remove, pod: p, names: [a0, a1, a2, a3, a4, a5, a6, a7, a8, a9]}
- {at: 10s, op: add, pod: p, containers: [{name: b0, postStart: 17s}, {name: b1, postStart: 17s}, {name: b2, postStart: 17s}, {name: b3, postStart: 17s}, {name: b4, postStart: 17s}, {name: b5, postStart: 17s}]}
- {at: 10.123s, op: remove, pod: p, names: [b0, b1, b2, b3, b4, b5]}
- {at: 10.136s, op: discard, pod: p, discard: [a0, a1, a2, a3, a4, a5, a6, a7, a8, a9]}
