# The kubelet deleted an evicted container before it had read the exit code, and reported 137.
violation: Trace/UnexpectedStatus
seed: 2
steps:
- {op: create, pod: p1, containers: [{name: c1}]}
- {at: 5s, op: add, pod: p1, containers: [{name: c2, stopAfter: 800ms}]}
- {at: 10s, op: memoryPressure, for: 15s}
- {at: 40s, op: expect, pod: p1, status: c1=Exited(0) c2=Exited(0)}
