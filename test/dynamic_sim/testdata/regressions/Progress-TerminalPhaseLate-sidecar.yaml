violation: Progress/TerminalPhaseLate
seed: 1
steps:
- {op: create, pod: p1, restart: OnFailure, init: [{name: s, restart: Always, postStart: 10s}], containers: [{name: a}]}
- {at: 20s, op: add, pod: p1, containers: [{name: b, exitAfter: 1s}]}
- {at: 25s, op: exit, pod: p1, names: [s], exitCode: 1}
- {at: 30s, op: setImage, pod: p1, updates: [{name: s, image: slow-60s}]}
- {at: 50s, op: exit, pod: p1, names: [a]}
