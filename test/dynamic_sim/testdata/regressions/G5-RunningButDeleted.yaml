# The kubelet dropped the statuses once the rule that had fired was no longer in the spec.
violation: G5/RunningButDeleted
seed: 2
steps:
- {op: create, pod: p1, restart: Never, init: [{name: init, exitAfter: 12s}], containers: [{name: main, stopAfter: 1h}]}
- {at: 20s, op: add, pod: p1, containers: [{name: added, restartAll: true}]}
- {at: 25s, op: exit, pod: p1, names: [added], exitCode: 42}
- {at: 26s, op: remove, pod: p1, names: [added]}
