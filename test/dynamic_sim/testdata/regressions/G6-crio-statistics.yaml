# In CRI-O, the statistics of a stopping container wait for its exit, and block every deletion on
# the node. Requesting them would delay the signals in p1 and the deletion of p2.
seed: 2
crio: true
steps:
- {op: create, pod: p1, grace: 60, containers: [{name: c1}]}
- {op: create, pod: p2, containers: [{name: c2}]}
- at: 5s
  op: add
  pod: p1
  containers:
  - {name: t1, stopAfter: 1h}
  - {name: t2, stopAfter: 1h}
  - {name: t3, stopAfter: 1h}
  - {name: t4, stopAfter: 1h}
  - {name: t5, stopAfter: 1h}
  - {name: t6, stopAfter: 1h}
  - {name: t7, stopAfter: 1h}
  - {name: t8, stopAfter: 1h}
  - {name: t9, stopAfter: 1h}
  - {name: t10, stopAfter: 1h}
  - {name: t11, stopAfter: 1h}
  - {name: t12, stopAfter: 1h}
  - {name: t13, stopAfter: 1h}
  - {name: t14, stopAfter: 1h}
  - {name: t15, stopAfter: 1h}
  - {name: t16, stopAfter: 1h}
  - {name: t17, stopAfter: 1h}
  - {name: t18, stopAfter: 1h}
  - {name: t19, stopAfter: 1h}
  - {name: t20, stopAfter: 1h}
  - {name: t21, stopAfter: 1h}
  - {name: t22, stopAfter: 1h}
- at: 20s
  op: remove
  pod: p1
  names: [t1, t2, t3, t4, t5, t6, t7, t8, t9, t10, t11,
          t12, t13, t14, t15, t16, t17, t18, t19, t20, t21, t22]
- {at: 25s, op: delete, pod: p2}
