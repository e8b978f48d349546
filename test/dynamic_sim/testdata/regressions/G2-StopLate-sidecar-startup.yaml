# The rollback of a sidecar must not wait for the startup probe of the bad version.
violation: G2/StopLate
seed: 1
steps:
- {op: create, pod: p1, init: [{name: s, restart: Always, probes: [startup]}], containers: [{name: a}]}
- {at: 15s, op: add, pod: p1, containers: [{name: b}]}
- {at: 20s, op: setImage, pod: p1, updates: [{name: s, image: slowstartup}]}
- {at: 25s, op: setImage, pod: p1, updates: [{name: s, image: v1}]}
