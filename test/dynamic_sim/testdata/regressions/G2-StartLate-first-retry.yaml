# The first start of an added container was retried only after 10 seconds. An original container
# still waits that long, as in a plain pod.
violation: Trace/UnexpectedStatus
seed: 2
steps:
- {op: create, pod: p1, containers: [{name: main}]}
- {at: 20s, op: fail, call: CreateContainer, for: 1s}
- {at: 20s, op: add, pod: p1, containers: [{name: added}]}
- {at: 26s, op: expect, pod: p1, status: added=Ready}
- {at: 30s, op: fail, call: CreateContainer, for: 2s}
- {at: 30s, op: setImage, pod: p1, updates: [{name: main, image: v2}]}
- {at: 39s, op: expect, pod: p1, status: main=CreateContainerError}
