# c7 waits for its new image when RestartAllContainers deletes its stopped attempt. After c34 had
# exited, the kubelet took the exit of that attempt as final, and failed the Pod.
violation: Lifecycle/StoppedWithoutReason
seed: 77195000514
steps:
- {at: 986ms, op: create, pod: p5, restart: Never, containers: [{name: c7}]}
- {at: 8.016s, op: setImage, pod: p5, updates: [{name: c7, image: failing-24.717s}]}
- {at: 8.037s, op: add, pod: p5, containers: [{name: c32}]}
- {at: 8.072s, op: remove, pod: p5, names: [c32]}
- {at: 8.086s, op: swap, pod: p5, containers: [{name: c34, restartAll: true}]}
- {at: 8.749s, op: exit, pod: p5, names: [c34], exitCode: 42}
- {at: 8.749s, op: discard, pod: p5}
- {at: 8.809s, op: remove, pod: p5, names: [c34]}
- {at: 8.842s, op: debug, pod: p5, containers: [{name: debug35}]}
- {at: 2m, op: expect, pod: p5, status: c7=Ready}
