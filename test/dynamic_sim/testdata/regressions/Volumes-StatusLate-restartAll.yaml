# After RestartAllContainers, the sync replaced the pending update with its own, older pod. The
# kubelet then ignored the removal until the next periodic sync.
violation: Volumes/StatusLate
seed: 1799093376298
steps:
- {at: 7.498s, op: create, pod: p5, grace: 60, containers: [{name: c6, probes: [liveness], periods: {liveness: 1s}}]}
- {at: 2m15.728s, op: add, pod: p5, containers: [{name: c74, restartAll: true, stopAfter: 1h0m0s}, {name: c75, restartAll: true, stopAfter: 1h0m0s}], exempt: [c75]}
- {at: 2m19.894s, op: exit, pod: p5, names: [c74], exitCode: 42}
- {at: 2m20.395s, op: add, pod: p5, containers: [{name: c78, volume: missing-77}], exempt: [c78]}
- {at: 2m20.635s, op: remove, pod: p5, names: [c78], unexempt: [c75, c78]}
