# The probe of the completed container c4 makes the unpatched kubelet sync the pod every second.
violation: G1/Late
seed: 77190000455
differential: true
crio: true
steps:
- {op: create, pod: p1, init: [{name: init2, exitAfter: 12s}], containers: [{name: c3, restart: Always}, {name: c4, restart: OnFailure, restartAll: true, ruleOnAnyFailure: true, preStop: 17s, probes: [readiness]}]}
- {op: killSandbox, pod: p1}
- {op: exit, pod: p1, names: [c3, c4]}
