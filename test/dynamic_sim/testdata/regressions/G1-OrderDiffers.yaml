violation: G1/OrderDiffers
seed: 115
differential: true
steps:
- {op: create, pod: p1, containers: [{name: c3, postStart: 32s}, {name: c4}]}
- {op: setImage, pod: p1, updates: [{name: c3, image: v7}, {name: c4, image: v68}]}
