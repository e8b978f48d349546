# The response to a stop was lost, and the command that had got its signal looked completed.
violation: Temporary/InterruptionHidden
seed: 1799214551613
steps:
- {at: 667ms, op: create, pod: p54, containers: [{name: c56}]}
- {at: 2.419s, op: add, pod: p54, containers: [{name: c61, temporary: attached}]}
- {at: 2.711s, op: loseResponse, call: StopContainer, for: 13.395s}
- {at: 2.813s, op: delete, pod: p54}
