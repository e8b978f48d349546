violation: G5/StatusRejected
seed: 31291
steps:
- {at: 159ms, op: create, pod: p22, containers: [{name: c23}]}
- {at: 11.321s, op: add, pod: p22, containers: [{name: c25, restart: OnFailure, postStart: 1.567s}]}
- {at: 11.653s, op: setImage, pod: p22, updates: [{name: c25, image: v28}]}
- {at: 12.044s, op: setImage, pod: p22, updates: [{name: c25, image: v47}]}
- {at: 12.049s, op: add, pod: p22, containers: [{name: c27}]}
