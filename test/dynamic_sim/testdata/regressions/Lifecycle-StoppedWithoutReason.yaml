violation: Lifecycle/StoppedWithoutReason
seed: 736
steps:
- {at: 14ms, op: create, pod: p6, restart: OnFailure, containers: [{name: c7}]}
- {at: 21ms, op: setImage, pod: p6, updates: [{name: c7, image: v22}]}
- {at: 1.21s, op: setImage, pod: p6, updates: [{name: c7, image: v21}]}
- {at: 2.057s, op: setImage, pod: p6, updates: [{name: c7, image: slow-1.133s}]}
- {at: 2.07s, op: add, pod: p6, containers: [{name: c20}]}
- {at: 2.113s, op: remove, pod: p6, names: [c20]}
