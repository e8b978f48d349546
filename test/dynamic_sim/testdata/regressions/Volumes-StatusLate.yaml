# A revoked start continued after its pull, and waited for a volume that was removed.
violation: Volumes/StatusLate
seed: 155614
steps:
- {at: 843ms, op: create, pod: p111, containers: [{name: c112}]}
- {at: 2.477s, op: add, pod: p111, containers: [{name: c118, image: v75, volume: missing}]}
- {at: 2.551s, op: add, pod: p111, containers: [{name: c124, image: v75, volume: missing-123}]}
- {at: 2.928s, op: remove, pod: p111, names: [c124]}
