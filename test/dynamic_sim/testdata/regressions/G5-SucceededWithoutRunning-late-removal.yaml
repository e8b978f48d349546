violation: G5/SucceededWithoutRunning
seed: 77190000244
steps:
- {op: create, pod: p1, restart: Never, grace: 15, init: [{name: init2, exitAfter: 12s}, {name: c3, image: v89, restart: Always, exitAfter: 1.936s, stopAfter: 1.624s, preStop: 1.523s, probes: [startup]}], containers: [{name: c4, stopCode: 143}]}
- {at: 15.704s, op: setImage, pod: p1, updates: [{name: c4, image: v34}]}
- {at: 24.855s, op: create, pod: p5, restart: Always, grace: 15, init: [{name: init6, exitAfter: 12s}, {name: c7, image: v42, restart: Always, stopAfter: 37s, preStop: 22s, probes: [liveness]}], containers: [{name: c8, image: v67, stopAfter: 1h0m0s, stopCode: 143, preStop: 38s, probes: [startup], periods: {startup: 1m0s}, probeGrace: 3600}]}
- {at: 58.95s, op: setImage, pod: p1, updates: [{name: c4, image: v28}]}
- {at: 1m0.232s, op: setImage, pod: p1, updates: [{name: c3, image: v48}]}
- {at: 1m16.676s, op: add, pod: p1, containers: [{name: c24, image: v99, restart: Never, temporary: attached, stopAfter: 1h0m0s, preStop: 660ms}], keepVolumes: true, exempt: [c24]}
- {at: 1m18.726s, op: remove, pod: p5, names: [c19], unexempt: [c19], discard: [c19]}
- {at: 2m27.13s, op: deleteRemoved, pod: p34}
- {at: 2m27.403s, op: add, pod: p1, containers: [{name: c42, image: v41, exitAfter: 1.29s, stopCode: 143, preStop: 13s, probes: [startup], periods: {startup: 8760h0m0s}}, {name: c43, image: v41, restart: Never, temporary: attached, exitAfter: 1.29s, stopCode: 143, preStop: 13s, probes: [startup], periods: {startup: 8760h0m0s}}], keepVolumes: true}
- {at: 2m32.917s, op: setImage, pod: p1, updates: [{name: c3, image: v63}]}
- {at: 2m32.917s, op: attach, pod: p1, names: [c24], for: 30s}
- {at: 2m57.168s, op: attach, pod: p34, names: [c45], for: 677ms}
- {at: 2m57.365s, op: remove, pod: p1, names: [c4], unexempt: [c43], discard: [c4]}
- {at: 2m57.744s, op: remove, pod: p1, names: [c42], unexempt: [c43]}
