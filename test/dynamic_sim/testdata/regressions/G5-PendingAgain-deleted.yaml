# A sidecar restarted after the last runtime container of a regular container was deleted.
violation: G5/PendingAgain
seed: 162401
steps:
- {at: 68ms, op: create, pod: p39, init: [{name: c40, restart: Always}], containers: [{name: c41}]}
- {at: 3.035s, op: add, pod: p39, containers: [{name: c43, image: failing-23.332s}]}
- {at: 4.033s, op: remove, pod: p39, names: [c41]}
- {at: 4.277s, op: setImage, pod: p39, updates: [{name: c40, image: v60}]}
- {at: 4.675s, op: deleteRemoved, pod: p39}
