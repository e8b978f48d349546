# During a removal, quota missed the limit of a container that was still starting.
violation: G9/ChargeLate
seed: 369
steps:
- {at: 991ms, op: create, pod: p8, init: [{name: init9, exitAfter: 12s}], containers: [{name: c10, memory: 300}]}
- {at: 16.226s, op: add, pod: p8, containers: [{name: c17, memory: 200, postStart: 670ms, postStartFails: true, preStop: 39s}, {name: c18, memory: 200, preStop: 39s}]}
- {at: 16.322s, op: remove, pod: p8, names: [c18]}
