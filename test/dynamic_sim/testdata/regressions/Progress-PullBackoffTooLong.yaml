violation: Progress/PullBackoffTooLong
seed: 8
steps:
- {at: 712ms, op: create, pod: p5, containers: [{name: c6}]}
- {at: 2.01s, op: add, pod: p5, containers: [{name: c22, image: failing-2.259s}, {name: c23, image: failing-2.259s}, {name: c24, image: failing-2.259s}]}
