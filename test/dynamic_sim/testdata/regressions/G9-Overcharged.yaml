# The status of a plain pod retains a limit that its cgroup never had.
violation: G9/Overcharged
seed: 205
differential: true
steps:
- {op: create, pod: p1, init: [{name: init2, exitAfter: 907ms}], containers: [{name: c4, cpu: 250}]}
- {op: resize, pod: p1, updates: [{name: c4, cpu: 125}]}
