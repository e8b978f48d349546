# The pod was deleted before a sync could lower its cgroup limit, and quota charged the spec.
violation: G9/CgroupUncharged
seed: 21179
crio: true
steps:
- {at: 367ms, op: create, pod: p30, containers: [{name: c31, memory: 100, stopAfter: 32s}]}
- {at: 1.746s, op: killSandbox, pod: p30}
- {at: 1.763s, op: add, pod: p30, containers: [{name: c36, memory: 500}]}
- {at: 2.121s, op: remove, pod: p30, names: [c36]}
- {at: 2.15s, op: delete, pod: p30}
