# The old memory request in the pod-level status replaced the total of the containers.
violation: G9/AllocatedUnchargedByScheduler
seed: 1
steps:
- {op: create, pod: p1, cpu: 500, containers: [{name: main}]}
- {at: 5s, op: add, pod: p1, containers: [{name: a, memory: 120}]}
- {at: 10s, op: add, pod: p1, containers: [{name: b, memory: 100}]}
