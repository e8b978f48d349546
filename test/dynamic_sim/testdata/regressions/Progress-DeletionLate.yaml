violation: Progress/DeletionLate
seed: 1043
steps:
- {at: 38.449s, op: create, pod: p84, init: [{name: c85, restart: Always}], containers: [{name: c86}]}
- {at: 1m4.004s, op: stopSandbox, pod: p84}
- {at: 1m4.647s, op: add, pod: p84, containers: [{name: c102, volume: missing}]}
- {at: 1m5.5s, op: delete, pod: p84}
