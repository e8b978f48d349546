# A start used resources that a concurrent update had released to another pod.
violation: G3/ExceedsNode
seed: 124322
steps:
- {op: create, pod: p1, grace: 15, init: [{name: init2, exitAfter: 121ms}], containers: [{name: c3, image: v54, cpu: 125, memory: 300, postStart: 652ms, preStop: 1.188s, probes: [startup, liveness]}]}
- {at: 5.296s, op: failProbe, pod: p1, names: [c3], call: readiness}
- {at: 11.141s, op: create, pod: p4, grace: 3, containers: [{name: c5, cpu: 125, memory: 120, postStart: 1s, preStop: 38s, probes: [startup, liveness]}]}
- {at: 14.236s, op: setImage, pod: p4, updates: [{name: c5, image: v40}]}
- {at: 16.796s, op: create, pod: p6, grace: 30, containers: [{name: c7, cpu: 125, memory: 50}]}
- {at: 23.113s, op: setImage, pod: p6, updates: [{name: c7, image: v69}]}
- {at: 38.617s, op: failProbe, pod: p1, names: [c3], call: readiness}
- {at: 38.835s, op: add, pod: p1, containers: [{name: c20, image: v2, postStart: 1.377s, probes: [startup]}, {name: c21, image: v2, postStart: 1.377s, probes: [startup]}, {name: c22, image: v2, postStart: 1.377s, probes: [startup]}]}
- {at: 38.862s, op: add, pod: p1, containers: [{name: c24, image: v81, cpu: 375, memory: 100, preStop: 16s, probes: [startup, liveness]}]}
- {at: 38.876s, op: swap, pod: p6, names: [c18], containers: [{name: c26, image: v50, volume: config}, {name: c27, image: v50, volume: config}]}
- {at: 39.178s, op: failProbe, pod: p6, names: [c7], call: readiness}
- {at: 39.648s, op: add, pod: p1, containers: [{name: c29, image: v35, volume: config, cpu: 2000, memory: 300, postStart: 950ms, preStop: 37s, probes: [startup, liveness]}]}
- {at: 42.718s, op: remove, pod: p1, names: [c29, c31, c32]}
- {at: 42.92s, op: resize, pod: p1, updates: [{name: c24, cpu: 2000}]}
- {at: 45.393s, op: setImage, pod: p1, updates: [{name: c24, image: v7}]}
- {at: 59.154s, op: setImage, pod: p1, updates: [{name: c3, image: v36}]}
- {at: 59.432s, op: loseResponse, call: ListContainers, for: 10.109s}
- {at: 1m0.434s, op: crashKubelet, for: 3.725s}
- {at: 1m0.624s, op: swap, pod: p6, containers: [{name: c46, image: v82, cpu: 125, memory: 200, preStop: 32s, probes: [startup]}, {name: c47, image: v82, cpu: 125, memory: 200, preStop: 32s, probes: [startup]}, {name: c48, image: v82, cpu: 125, memory: 200, preStop: 32s, probes: [startup]}], updates: [{name: c7, memory: 200}]}
- {at: 1m3.098s, op: resize, pod: p6, updates: [{name: c7, cpu: 375}]}
- {at: 1m4.597s, op: add, pod: p6, containers: [{name: c52, image: v55, cpu: 125, memory: 150, preStop: 808ms, probes: [startup, liveness]}, {name: c53, image: v55, cpu: 125, memory: 150, preStop: 808ms, probes: [startup, liveness]}, {name: c54, image: v55, cpu: 125, memory: 150, preStop: 808ms, probes: [startup, liveness]}]}
- {at: 1m5.674s, op: add, pod: p6, containers: [{name: c56, image: v30, cpu: 1500, memory: 120, probes: [startup]}]}
- {at: 1m5.691s, op: swap, pod: p6, names: [c53], containers: [{name: c58, image: v15, cpu: 375, memory: 50, preStop: 3m0s, probes: [startup, liveness]}]}
- {at: 1m12.743s, op: remove, pod: p1, names: [c22, c24, c72, c73, c74]}
- {at: 1m12.879s, op: setImage, pod: p1, updates: [{name: c21, image: v4}]}
