# The trace of 'make demo-sim'. The node has 4 CPUs, and cpu is an integer in millicores. If you
# edit a copy, update or delete its expect steps. For the format, see ../README.md.
seed: 1
steps:
- {op: create, pod: web, containers: [{name: app, cpu: 500}]}
- {at: 5s, op: create, pod: batch, containers: [{name: job, cpu: 2000}]}
# An addition.
- {at: 10s, op: add, pod: web, containers: [{name: small, cpu: 500}]}
- {at: 15s, op: expect, pod: web, status: small=Ready}
# A deferral, because the Pods would request 4.5 CPUs.
- {at: 20s, op: add, pod: web, containers: [{name: large, cpu: 1500}]}
- {at: 25s, op: expect, pod: web, status: Deferred}
# A removal, after which the deferred container fits.
- {at: 30s, op: remove, pod: web, names: [small]}
- {at: 35s, op: expect, pod: web, status: large=Ready}
