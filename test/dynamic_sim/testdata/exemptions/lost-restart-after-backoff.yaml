# The return to a recent image causes a restart backoff. As after the failure in lost-restart.yaml,
# the kubelet then gives up on the restart if the restart policy is Never.
violation: Trace/UnexpectedStatus
seed: 1799031590062
upstream: true
steps:
- {at: 675ms, op: create, pod: p24, restart: Never, containers: [{name: c25}, {name: c26, memory: 200}, {name: c27}]}
- {at: 6.301s, op: setImage, pod: p24, updates: [{name: c25, image: v58}]}
- {at: 6.301s, op: setImage, pod: p24, updates: [{name: c25, image: slowstartup}]}
- {at: 15.354s, op: setImage, pod: p24, updates: [{name: c25, image: v1}]}
- {at: 24.281s, op: setImage, pod: p24, updates: [{name: c25, image: slowstartup}]}
- {at: 5m0s, op: expect, pod: p24, status: c25=Ready}
