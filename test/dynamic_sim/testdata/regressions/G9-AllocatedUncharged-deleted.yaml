# Deleting the pod made the scheduler honor an Infeasible condition of an earlier spec.
violation: G9/AllocatedUnchargedByScheduler
seed: 4422
steps:
- {at: 799ms, op: create, pod: p22, containers: [{name: c24, memory: 120}]}
- {at: 1.876s, op: add, pod: p22, containers: [{name: c30}]}
- {at: 2.475s, op: swap, pod: p22, containers: [{name: c34, cpu: 4125}], updates: [{name: c30, memory: 50}]}
- {at: 2.766s, op: remove, pod: p22, names: [c34]}
- {at: 2.81s, op: delete, pod: p22}
