# An image update canceled the postStart hook, and the stop of the container failed.
violation: G5/ReadyBeforePostStart
seed: 39657
steps:
- {op: create, pod: p1, containers: [{name: c3}]}
- {at: 528ms, op: fail, call: StopContainer, for: 3.56s}
- {at: 1.87s, op: add, pod: p1, containers: [{name: c96, postStart: 39s}]}
- {at: 1.894s, op: setImage, pod: p1, updates: [{name: c96, image: v37}]}
