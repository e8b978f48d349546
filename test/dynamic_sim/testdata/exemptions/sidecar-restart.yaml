violation: Lifecycle/SidecarStoppedFirst
seed: 1
upstream: true
without: sidecar-restart
steps:
- {op: create, pod: p1, init: [{name: s, restart: Always}], containers: [{name: a}]}
- {at: 10s, op: setImage, pod: p1, updates: [{name: s, image: v2}]}
