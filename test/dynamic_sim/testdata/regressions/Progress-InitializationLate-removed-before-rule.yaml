# The container is removed before the kubelet sees the exit that matches its rule. The checker took
# the deletion of that container for RestartAllContainers.
violation: Progress/InitializationLate
seed: 1
steps:
- {op: create, pod: p1, init: [{name: init, exitAfter: 1s}], containers: [{name: main}]}
- {at: 10s, op: add, pod: p1, containers: [{name: task, restartAll: true}]}
- {at: 20.5s, op: exit, pod: p1, names: [task], exitCode: 42}
- {at: 20.5s, op: remove, pod: p1, names: [task], discard: [task]}
