# The pod cgroup still has its old CPU weight after the deletion, but no container runs in it.
violation: G9/RunningUncharged
seed: 1799062740524
steps:
- {at: 675ms, op: create, pod: p5, memory: 2000, containers: [{name: c6}, {name: c7, preStop: 30s}]}
- {at: 1.932s, op: killSandbox, pod: p5}
- {at: 1.946s, op: add, pod: p5, containers: [{name: c13, cpu: 125}, {name: c14, cpu: 125}]}
- {at: 2.388s, op: swap, pod: p5, names: [c13], updates: [{name: c6, memory: 50}]}
- {at: 3.144s, op: delete, pod: p5}
