# The temporary container has been removed, so only the runtime shows that it is temporary.
violation: G4/GracePeriodShortened
seed: 1
steps:
- {op: create, pod: p1, grace: 30, init: [{name: s, restart: Always, stopAfter: 8s}], containers: [{name: a}]}
- {at: 10s, op: add, pod: p1, containers: [{name: b, temporary: logged, stopAfter: 1h}]}
- {at: 20s, op: remove, pod: p1, names: [b]}
- {at: 21s, op: killSandbox, pod: p1}
