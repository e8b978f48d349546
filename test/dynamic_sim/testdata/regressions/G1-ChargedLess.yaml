# Kubernetes 1.37 charges the spec of a running container whose status has no requests.
violation: G1/ChargedLess
seed: 68
steps:
- {at: 352ms, op: create, pod: p4, containers: [{name: c6, memory: 500}, {name: c7}]}
- {at: 1.211s, op: crashKubelet, for: 6.069s}
- {at: 1.235s, op: resize, pod: p4, updates: [{name: c6, memory: 120}]}
- {at: 1.382s, op: resize, pod: p4, updates: [{name: c7, memory: 150}]}
- {at: 1.739s, op: add, pod: p4, containers: [{name: c28}]}
