# A temporary container that ignored SIGTERM used up the grace period of the sidecar.
violation: G4/GracePeriodShortened
seed: 1
steps:
- {op: create, pod: p1, restart: Never, grace: 30, init: [{name: s, restart: Always, stopAfter: 8s}], containers: [{name: a}]}
- {at: 10s, op: add, pod: p1, containers: [{name: b, temporary: logged, stopAfter: 1h}]}
- {at: 20s, op: exit, pod: p1, names: [a]}
- {at: 70s, op: expect, pod: p1, status: s=Exited(0)}
