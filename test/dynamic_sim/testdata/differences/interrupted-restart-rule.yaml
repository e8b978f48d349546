# In a plain pod, an exit that the kubelet has caused restarts all containers once more.
violation: G7/NeighborDiffers
seed: 2
neighbors: true
steps:
- {op: create, pod: p1, init: [{name: i, exitAfter: 1s}], containers: [{name: a, restart: Always, restartAll: true, ruleOnAnyFailure: true, stopCode: 143}]}
- {op: add, pod: p1, containers: [{name: task}], for: 2s}
- {op: remove, pod: p1, names: [task], discard: [task], for: 5s}
- {op: killSandbox, pod: p1}
