# The lost sandbox ends the pod, although the kubelet tries to create a container first.
violation: Volumes/DataLost
seed: 2
steps:
- {op: create, pod: p, restart: Never, containers: [{name: a}]}
- {at: 2s, op: add, pod: p, containers: [{name: b, volume: config-1}]}
- {at: 5s, op: add, pod: p, containers: [{name: c, restart: Always, image: slow-1s}]}
- {at: 5.9s, op: killSandbox, pod: p}
- {at: 5.9s, op: fail, call: PatchStatus, for: 3s}
