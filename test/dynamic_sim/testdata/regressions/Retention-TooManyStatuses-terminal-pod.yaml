# The pod fails before the kubelet has deleted the discarded containers. Its final status has them,
# in addition to ten retained ones.
violation: Retention/TooManyStatuses
steps:
- {op: create, pod: p1, restart: Never, containers: [{name: main}]}
- {at: 5s, op: add, pod: p1, containers: [{name: a1}, {name: a2}, {name: a3}, {name: a4}, {name: a5}, {name: a6}, {name: a7}, {name: a8}, {name: a9}, {name: a10}, {name: a11}, {name: a12}, {name: a13}, {name: a14}]}
- {at: 15s, op: remove, pod: p1, names: [a1, a2, a3, a4, a5, a6, a7, a8, a9, a10, a11, a12, a13, a14], discard: [a1, a2, a3, a4]}
- {at: 15.001s, op: stopSandbox, pod: p1}
