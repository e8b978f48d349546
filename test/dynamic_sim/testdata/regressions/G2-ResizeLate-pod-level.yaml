# A container that was starting missed a new pod-level limit, and the resize never completed.
violation: G2/ResizeLate
seed: 1109
steps:
- {op: create, pod: p1, containers: [{name: c3, memory: 150}]}
- {at: 1.775s, op: add, pod: p1, containers: [{name: c38, image: v80}]}
- {at: 2.223s, op: remove, pod: p1, memory: 2000}
