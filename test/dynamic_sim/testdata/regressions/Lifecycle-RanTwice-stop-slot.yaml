# c4 exits while its stop waits for a slot. The kubelet has already decided to restart it.
violation: Lifecycle/RanTwice
seed: 165461
steps:
- {at: 742ms, op: create, pod: p3, restart: OnFailure, containers: [{name: c4}]}
- {at: 2.169s, op: add, pod: p3, containers: [{name: c102, preStop: 38s}, {name: c104, preStop: 38s}, {name: c105, preStop: 38s}, {name: c106, preStop: 38s}, {name: c107, preStop: 38s}, {name: c108, preStop: 38s}, {name: c109, preStop: 38s}, {name: c110, preStop: 38s}, {name: c111, preStop: 38s}, {name: c113, preStop: 38s}]}
- {at: 2.813s, op: killSandbox, pod: p3}
- {at: 3.67s, op: exit, pod: p3, names: [c4]}
- {at: 4.397s, op: crashKubelet}
