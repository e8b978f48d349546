violation: G5/PendingAgain
seed: 1
steps:
- {op: create, pod: p1, init: [{name: s, restart: Always}], containers: [{name: a}]}
- {at: 5s, op: add, pod: p1, containers: [{name: b}]}
- {at: 10s, op: fail, call: StartContainer, for: 10s}
- {at: 11s, op: setImage, pod: p1, updates: [{name: s, image: v2}]}
- {at: 14s, op: setImage, pod: p1, updates: [{name: s, image: v3}]}
