# If the start of an ephemeral container returns an error, its status can keep that error.
violation: Progress/UpdateLate
seed: 1
steps:
- {op: create, pod: p1, containers: [{name: a}]}
- {at: 5s, op: loseResponse, call: StartContainer, for: 5s}
- {at: 6s, op: debug, pod: p1, containers: [{name: d, exitAfter: 1s}]}
