# RestartAllContainers ran a completed and a running temporary container again.
violation: Lifecycle/RanTwice
steps:
- {at: 1s, op: create, pod: p1, containers: [{name: c1, restartAll: true}]}
- {at: 10s, op: add, pod: p1, containers: [{name: c2, temporary: logged, restart: Never}, {name: c3, temporary: logged, restart: Never}]}
- {at: 20s, op: exit, pod: p1, names: [c2]}
- {at: 30s, op: exit, pod: p1, names: [c1], exitCode: 42}
