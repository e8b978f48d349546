# While an init container with its own restart policy runs again in a new sandbox, the API server
# rejects the pod's status.
violation: G5/StatusRejected
seed: 1
steps:
- {op: create, pod: p1, init: [{name: i, restart: OnFailure, exitAfter: 3s}], containers: [{name: a}]}
- {at: 10s, op: add, pod: p1, containers: [{name: b}]}
- {at: 20s, op: killSandbox, pod: p1}
