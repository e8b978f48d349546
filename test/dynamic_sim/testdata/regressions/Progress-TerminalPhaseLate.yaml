violation: Progress/TerminalPhaseLate
seed: 169
steps:
- {at: 648ms, op: create, pod: p43, containers: [{name: c44}]}
- {at: 1.226s, op: exit, pod: p43, names: [c44]}
- {at: 2.556s, op: stopSandbox, pod: p43}
- {at: 2.562s, op: add, pod: p43, containers: [{name: c75, volume: missing}]}
- {at: 2.835s, op: setDeadline, pod: p43}
