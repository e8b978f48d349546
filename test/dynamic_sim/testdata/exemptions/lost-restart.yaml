# After a failure, the kubelet gives up on restarting a container for an update if the restart
# policy is Never. The rule therefore applies only to dynamic pods.
violation: Trace/UnexpectedStatus
seed: 1
upstream: true
steps:
- {op: create, pod: p1, restart: Never, containers: [{name: a}, {name: b}]}
- {at: 5s, op: setImage, pod: p1, updates: [{name: a, image: failing-5s}]}
- {at: 5m0s, op: expect, pod: p1, status: a=Ready}
