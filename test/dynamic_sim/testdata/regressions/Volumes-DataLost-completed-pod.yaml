# The pod completed and lost its volumes. The next kubelet ran it again for a pending addition.
violation: Volumes/MissingAtStart
seed: 880158
steps:
- {at: 10.226s, op: create, pod: p6, restart: OnFailure, cpu: 1250, memory: 2000, containers: [{name: c7}, {name: c8}]}
- {at: 17.831s, op: remove, pod: p6, names: [c8]}
- {at: 19.46s, op: add, pod: p6, containers: [{name: c11}]}
- {at: 22.182s, op: remove, pod: p6, names: [c11]}
- {at: 22.555s, op: resize, pod: p6, updates: [{name: c7, memory: 80}]}
- {at: 22.774s, op: add, pod: p6, containers: [{name: c13}, {name: c14}]}
- {at: 43.877s, op: add, pod: p6, containers: [{name: c28}]}
- {at: 1m18.441s, op: remove, pod: p6, names: [c28]}
- {at: 1m18.647s, op: remove, pod: p6, names: [c14]}
- {at: 1m21.246s, op: add, pod: p6, containers: [{name: c32}]}
- {at: 1m42.073s, op: remove, pod: p6, names: [c13]}
- {at: 1m42.197s, op: add, pod: p6, containers: [{name: c35, probes: [liveness]}], exempt: [c35]}
- {at: 1m42.274s, op: remove, pod: p6, names: [c35], unexempt: [c32, c35]}
- {at: 1m42.623s, op: setImage, pod: p6, updates: [{name: c7, image: v46}, {name: c32, image: v96}]}
- {at: 1m44.653s, op: add, pod: p6, containers: [{name: c38, image: v55, volume: config-37, cpu: 375, memory: 100, preStop: 1.21s, probes: [liveness]}], exempt: [c38]}
- {at: 1m44.686s, op: remove, pod: p6, names: [c38], unexempt: [c28, c32, c35, c38]}
- {at: 1m44.92s, op: setImage, pod: p6, updates: [{name: c7, image: v43}, {name: c32, image: v93}]}
- {at: 1m44.933s, op: add, pod: p6, containers: [{name: c41, image: v19, volume: scratch-40, cpu: 250, memory: 300, probes: [liveness]}, {name: c42, image: v19, volume: scratch-40, cpu: 250, memory: 300, probes: [liveness]}, {name: c43, image: v19, volume: scratch-40, cpu: 250, memory: 300, probes: [liveness]}], exempt: [c41, c42, c43]}
- {at: 1m45.035s, op: remove, pod: p6, names: [c41, c42, c43], unexempt: [c43]}
- {at: 1m45.45s, op: add, pod: p6, containers: [{name: c46, image: v83, volume: scratch-45, exitAfter: 1.942s, stopAfter: 1h0m0s, probes: [liveness]}]}
- {at: 1m45.539s, op: remove, pod: p6, names: [c46], unexempt: [c46]}
- {at: 1m53.219s, op: revert, pod: p6}
- {at: 1m53.616s, op: remove, pod: p6, names: [c48, c49], unexempt: [c14, c28, c32, c35, c38, c41, c42, c43, c46, c48, c49]}
- {at: 2m42.395s, op: remove, pod: p6, names: [c32], unexempt: [c35, c38, c41, c42, c43, c46, c48, c49]}
- {at: 2m42.423s, op: add, pod: p6, containers: [{name: c57, image: v59, volume: scratch-45, restart: OnFailure, cpu: 250, memory: 500, preStop: 16s, probes: [liveness]}, {name: c58, image: v59, volume: scratch-45, restart: OnFailure, cpu: 250, memory: 500, preStop: 16s, probes: [liveness]}, {name: c59, image: v59, volume: scratch-45, restart: OnFailure, cpu: 250, memory: 500, preStop: 16s, probes: [liveness]}], exempt: [c57, c58, c59]}
- {at: 2m42.45s, op: exit, pod: p6, names: [c7, c57, c58, c59]}
- {at: 2m42.835s, op: crashKubelet, for: 795ms}
