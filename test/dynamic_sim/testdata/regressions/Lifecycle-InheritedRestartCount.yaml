violation: Lifecycle/InheritedRestartCount
seed: 612
steps:
- {at: 158ms, op: create, pod: p45, containers: [{name: c46}]}
- {at: 847ms, op: add, pod: p45, containers: [{name: c63, postStart: 22s}]}
- {at: 1.175s, op: remove, pod: p45, names: [c63]}
- {at: 1.595s, op: deleteRemoved, pod: p45}
- {at: 2.169s, op: revert, pod: p45}
