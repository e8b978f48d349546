violation: G5/SucceededWithDeferred
seed: 813
steps:
- {op: create, pod: large, containers: [{name: c, cpu: 1750}]}
- {at: 493ms, op: create, pod: p3, restart: Never, containers: [{name: c4, cpu: 125}]}
- {at: 1.257s, op: add, pod: p3, containers: [{name: c127, cpu: 375}, {name: c128, cpu: 375}]}
- {at: 1.259s, op: swap, pod: p3, containers: [{name: c131, cpu: 1500}]}
- {at: 2.324s, op: exit, pod: p3, names: [c4, c127, c128]}
