# A removal did not shorten a stop that had the grace period of a probe.
violation: G4/GracePeriodExtended
seed: 2
steps:
- {op: create, pod: p1, grace: 15, containers: [{name: main}]}
- {at: 5s, op: add, pod: p1, containers: [{name: added, stopAfter: 1h, preStop: 12s, probes: [liveness], probeGrace: 3600}]}
- {at: 10s, op: failProbe, pod: p1, names: [added], call: liveness}
- {at: 18s, op: remove, pod: p1, names: [added]}
