# Another client's writes must delay neither the completion nor the deletion of a pod.
violation: G1/StatusDiffers
seed: 1
differential: true
steps:
- {op: create, pod: p1, restart: Never, containers: [{name: a}]}
- {op: contend, pod: p1, for: 1h}
- {op: exit, pod: p1, names: [a]}
- {op: create, pod: p2, grace: 2, containers: [{name: b}]}
- {op: contend, pod: p2, for: 1h}
- {op: delete, pod: p2}
