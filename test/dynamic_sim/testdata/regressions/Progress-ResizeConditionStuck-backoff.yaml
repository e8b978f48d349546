# A container was resized down and up while it waited for its restart.
violation: Progress/ResizeConditionStuck
seed: 876383
crio: true
steps:
- {op: create, pod: p1, restart: Never, containers: [{name: c3, memory: 150}]}
- {at: 1.493s, op: add, pod: p1, containers: [{name: c43}]}
- {at: 1.912s, op: resize, pod: p1, updates: [{name: c3, cpu: 375}]}
- {at: 2.565s, op: setImage, pod: p1, updates: [{name: c3, image: failing-1h0m0s}]}
- {at: 3.061s, op: resize, pod: p1, updates: [{name: c3, cpu: 125}]}
- {at: 3.843s, op: resize, pod: p1, updates: [{name: c3, cpu: 375}]}
