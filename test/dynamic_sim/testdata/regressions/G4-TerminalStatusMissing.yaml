violation: G4/TerminalStatusMissing
seed: 179
steps:
- {op: create, pod: p1, containers: [{name: c3}]}
- {at: 1m16.187s, op: add, pod: p1, containers: [{name: c70, probes: [startup]}]}
- {at: 1m17.394s, op: add, pod: p1, containers: [{name: c78}, {name: c79}, {name: c80}, {name: c82}, {name: c83}, {name: c84}, {name: c86}, {name: c87}, {name: c88}, {name: c90}, {name: c91}, {name: c92}]}
- {at: 1m17.681s, op: remove, pod: p1, names: [c82]}
