# After a lost response, the kubelet dropped the status of a removed container that restarted.
violation: G9/RunningUncharged
seed: 52932
steps:
- {at: 833ms, op: create, pod: p3, containers: [{name: c4, memory: 50}]}
- {at: 2.137s, op: add, pod: p3, containers: [{name: c18}]}
- {at: 2.484s, op: loseResponse, call: PatchStatus, for: 10.297s}
- {at: 2.496s, op: resize, pod: p3, updates: [{name: c18, cpu: 375}]}
- {at: 2.837s, op: exit, pod: p3, names: [c18]}
- {at: 2.867s, op: remove, pod: p3, names: [c18]}
