# The status of an evicted pod omits the requests from before a stuck resize. The revert makes the
# pod dynamically updated, so G9 applies, but not dynamic. The swap is rejected, because the pod is
# Pending. If the unpatched kubelet got the swap's resize, c2 would restart with less memory, and
# the violation would not occur there.
violation: G9/RunningUnchargedByScheduler
seed: 1799518800374
steps:
- {op: create, pod: p1, containers: [{name: c2, memory: 300, postStart: 37s, preStop: 916ms}, {name: c3, image: slow-3m0s, memory: 100}]}
- {at: 1m, op: swap, pod: p1, names: [c3], updates: [{name: c2, memory: 80}]}
- {at: 1m55s, op: reboot, for: 3s}
- {at: 2m, op: resize, pod: p1, updates: [{name: c2, memory: 200}]}
- {at: 2m46s, op: revert, pod: p1}
- {at: 2m47s, op: resize, pod: p1, updates: [{name: c2, memory: 150}]}
- {at: 2m51s, op: crashKubelet, for: 6s}
- {at: 2m52s, op: evict, pod: p1}
