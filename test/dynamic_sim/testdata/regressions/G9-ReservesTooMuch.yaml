# The stuck resize keeps the pod-level request from being actuated, so the replacements must wait.
violation: G9/ReservesTooMuch
seed: 1
steps:
- {op: create, pod: p1, grace: 60, containers: [{name: a, cpu: 125, memory: 100}, {name: b, cpu: 375, memory: 50, stopAfter: 1h}]}
- {at: 5s, op: useMemory, pod: p1, names: [a]}
- {at: 6s, op: resize, pod: p1, updates: [{name: a, memory: 40}]}
- {at: 10s, op: swap, pod: p1, cpu: 500, names: [b], containers: [{name: c, cpu: 375, memory: 50, stopAfter: 1h}]}
- {at: 15s, op: swap, pod: p1, names: [c], containers: [{name: d, cpu: 375, memory: 50, stopAfter: 1h}]}
