# An Infeasible update released the limit of a container whose start was waiting.
violation: G9/AllocatedUncharged
seed: 108
steps:
- {at: 510ms, op: create, pod: p5, containers: [{name: c7, memory: 50}]}
- {at: 2.208s, op: add, pod: p5, containers: [{name: c17, image: failing-15.673s, memory: 100, zeroRequests: true}]}
- {at: 2.475s, op: swap, pod: p5, containers: [{name: c22, cpu: 4125}]}
