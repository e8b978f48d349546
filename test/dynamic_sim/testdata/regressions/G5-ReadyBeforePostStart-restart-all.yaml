# The restart of all containers cancels the start of h before its hook, and then waits for k.
violation: G5/ReadyBeforePostStart
seed: 1
steps:
- {op: create, pod: p1, containers: [{name: a, stopAfter: 1s}]}
- {at: 5s, op: add, pod: p1, containers: [{name: r, restartAll: true}]}
- {at: 7s, op: stall, call: StartContainer, for: 6s}
- {at: 7.5s, op: add, pod: p1, containers: [{name: h, postStart: 30s}]}
- {at: 9s, op: stall, call: CreateContainer, for: 8s}
- {at: 9.5s, op: add, pod: p1, containers: [{name: k}]}
- {at: 11s, op: exit, pod: p1, names: [r], exitCode: 42}
