# If a removed container is deleted externally before its status is reported, its log directory
# remains. A new container with that name continues its restart count.
violation: Lifecycle/InheritedRestartCount
seed: 612
steps:
- {at: 158ms, op: create, pod: p45, containers: [{name: c46}]}
- {at: 847ms, op: add, pod: p45, containers: [{name: c63, postStart: 22s}]}
- {at: 1.175s, op: remove, pod: p45, names: [c63]}
- {at: 1.595s, op: deleteRemoved, pod: p45}
- {at: 2.169s, op: revert, pod: p45}
