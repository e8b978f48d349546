# A Pending pod was charged its first pod-level limit just before its cgroup had that limit.
violation: G9/RunningUncharged
seed: 1799076301454
steps:
- {at: 952ms, op: create, pod: p59, containers: [{name: c60, memory: 200}, {name: c61, memory: 120}, {name: c62, memory: 300, zeroRequests: true}]}
- {at: 1.099s, op: setImage, pod: p59, updates: [{name: c60, image: v2}]}
- {at: 1.484s, op: remove, pod: p59, memory: 500}
