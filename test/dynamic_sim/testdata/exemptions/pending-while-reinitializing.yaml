violation: G5/PendingAgain
seed: 1
upstream: true
asDynamic: true
without: pending-while-reinitializing
steps:
- {op: create, pod: p1, init: [{name: i, exitAfter: 5s}], containers: [{name: a}]}
- {at: 15s, op: stopSandbox, pod: p1}
