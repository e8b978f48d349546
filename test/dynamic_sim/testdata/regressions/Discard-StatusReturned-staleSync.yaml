# A sync waits for the runtime's status, and then gets the allocation of the removal. Its pod lacked
# the discards of that update, so the kubelet dropped c18 for the limit of retained statuses.
violation: Discard/StatusReturned
seed: 77213001469
steps:
- {at: 38ms, op: create, pod: p6, init: [{name: c7, restart: Always}], containers: [{name: c8}]}
- {at: 341ms, op: setImage, pod: p6, updates: [{name: c7, image: failing-18.034s}]}
- {at: 5.069s, op: add, pod: p6, containers: [{name: c18}, {name: c19}, {name: c20}, {name: c21}, {name: c22}, {name: c23}, {name: c24}, {name: c25}, {name: c26}, {name: c28}, {name: c29}]}
- {at: 7.348s, op: setImage, pod: p6, updates: [{name: c18, image: v19}, {name: c19, image: v9}, {name: c20, image: v90}, {name: c21, image: v29}, {name: c22, image: failing-17.446s}, {name: c23, image: failing-19.018s}, {name: c24, image: v64}, {name: c25, image: v35}, {name: c26, image: v39}, {name: c28, image: v72}, {name: c29, image: v90}]}
- {at: 7.504s, op: remove, pod: p6, names: [c18, c19, c20, c21, c22, c23, c24, c25, c26, c28, c29], discard: [c18, c19]}
