# An ephemeral container that failed to start went from Terminated back to Waiting.
violation: G5/StatusRejected
seed: 65708
steps:
- {at: 230ms, op: create, pod: p7, containers: [{name: c8}]}
- {at: 1.831s, op: add, pod: p7, containers: [{name: c26}]}
- {at: 3.055s, op: debug, pod: p7, containers: [{name: debug47}]}
- {at: 3.07s, op: add, pod: p7, containers: [{name: c49}]}
- {at: 3.192s, op: killSandbox, pod: p7}
