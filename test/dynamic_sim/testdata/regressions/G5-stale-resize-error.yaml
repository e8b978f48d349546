violation: Trace/UnexpectedStatus
seed: 1
steps:
- {op: create, pod: p1, grace: 120, containers: [{name: a, cpu: 100}, {name: t, cpu: 100, stopAfter: 100s}]}
- {at: 10s, op: remove, pod: p1, names: [t]}
- {at: 12s, op: fail, call: UpdateContainerResources, for: 2s}
- {at: 12s, op: resize, pod: p1, updates: [{name: a, cpu: 50}]}
- {at: 40s, op: expect, pod: p1, status: PodResizeInProgress/ContainersChanged}
