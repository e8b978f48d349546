# The removal wins against the rule, so the deletion of c103's first attempt is no restart of all
# containers.
violation: Progress/InitializationLate
seed: 1799068178149
steps:
- {at: 13ms, op: create, pod: p100, init: [{name: init101, exitAfter: 350ms}], containers: [{name: c103}]}
- {at: 1.269s, op: setImage, pod: p100, updates: [{name: c103, image: v82}]}
- {at: 2.355s, op: add, pod: p100, containers: [{name: c136, restartAll: true}]}
- {at: 3.387s, op: exit, pod: p100, names: [c136], exitCode: 42}
- {at: 3.444s, op: remove, pod: p100, names: [c136]}
- {at: 3.517s, op: exit, pod: p100, names: [c103]}
