# The first restart after a failed postStart hook waited for 10 seconds. In other pods, it does not.
violation: G2/StartLate
seed: 2
steps:
- {op: create, pod: p1, containers: [{name: main}]}
- {at: 5s, op: add, pod: p1, containers: [{name: added, postStart: 1s, postStartFails: true}]}
