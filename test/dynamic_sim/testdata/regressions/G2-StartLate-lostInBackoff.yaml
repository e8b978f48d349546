violation: G2/StartLate
seed: 1799031590062
steps:
- {at: 675ms, op: create, pod: p24, restart: Never, containers: [{name: c25}, {name: c26, memory: 200}, {name: c27}]}
- {at: 6.301s, op: setImage, pod: p24, updates: [{name: c25, image: v58}]}
- {at: 6.301s, op: setImage, pod: p24, updates: [{name: c25, image: slowstartup}]}
- {at: 15.354s, op: setImage, pod: p24, updates: [{name: c25, image: v1}]}
- {at: 24.281s, op: revert, pod: p24}
- {at: 36.759s, op: remove, pod: p24, names: [c27]}
