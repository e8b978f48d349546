violation: G5/ReadyBeforePostStart
seed: 801517
steps:
- {at: 436ms, op: create, pod: p36, containers: [{name: c38}]}
- {at: 1.133s, op: add, pod: p36, containers: [{name: c40}]}
- {at: 1.6s, op: remove, pod: p36, names: [c40]}
- {at: 1.698s, op: setImage, pod: p36, updates: [{name: c38, image: v33}]}
- {at: 2.617s, op: add, pod: p36, containers: [{name: c57, postStart: 21s, preStop: 19s}]}
- {at: 2.642s, op: delete, pod: p36}
- {at: 4.024s, op: crashRuntime}
