violation: Retention/ContainersLeft
seed: 122
steps:
- {at: 640ms, op: create, pod: p4, restart: Never, containers: [{name: c5}]}
- {at: 1.527s, op: add, pod: p4, containers: [{name: c15}]}
- {at: 1.614s, op: remove, pod: p4, names: [c15]}
- {at: 2.575s, op: add, pod: p4, containers: [{name: c32}, {name: c33}, {name: c34}]}
- {at: 2.58s, op: setImage, pod: p4, updates: [{name: c32, image: v47}]}
- {at: 2.584s, op: add, pod: p4, containers: [{name: c36}, {name: c37}]}
- {at: 3.447s, op: setImage, pod: p4, updates: [{name: c33, image: v18}]}
- {at: 3.704s, op: remove, pod: p4, names: [c34, c36, c37]}
- {at: 5.189s, op: add, pod: p4, containers: [{name: c47}, {name: c48}]}
- {at: 5.273s, op: remove, pod: p4, names: [c47, c48]}
- {at: 5.341s, op: remove, pod: p4, names: [c33]}
- {at: 5.755s, op: add, pod: p4, containers: [{name: c51}, {name: c52}, {name: c53}]}
- {at: 6.51s, op: swap, pod: p4, names: [c32]}
- {at: 7.271s, op: exit, pod: p4, names: [c5]}
- {at: 7.777s, op: remove, pod: p4, names: [c51, c52, c53]}
