violation: G7/IdleSyncs
seed: 1799031590083
crio: true
steps:
- {at: 14.672s, op: create, pod: p6, containers: [{name: c7, probes: [startup], probeGrace: 1}]}
- {at: 2m30.745s, op: add, pod: p6, containers: [{name: c115, image: slowstartup, volume: config-114, probes: [startup, liveness], probeGrace: 90}, {name: c116, image: slowstartup, volume: config-114, probes: [startup, liveness], probeGrace: 90}, {name: c117, image: slowstartup, volume: config-114, probes: [startup, liveness], probeGrace: 90}], exempt: [c115, c116, c117]}
