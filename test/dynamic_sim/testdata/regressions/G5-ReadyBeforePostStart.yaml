violation: G5/ReadyBeforePostStart
seed: 794
steps:
- {op: create, pod: p1, containers: [{name: c2}]}
- {at: 989ms, op: add, pod: p1, containers: [{name: c6, postStart: 1.828s}]}
- {at: 1.16s, op: add, pod: p1, containers: [{name: c16}, {name: c17}, {name: c19}, {name: c20, postStart: 21s}, {name: c21}, {name: c22}, {name: c25}]}
- {at: 2.998s, op: setImage, pod: p1, updates: [{name: c20, image: v54}]}
