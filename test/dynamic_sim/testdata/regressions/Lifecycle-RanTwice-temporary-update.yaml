# An image update and a resize each ran a temporary container again.
violation: Lifecycle/RanTwice
steps:
- {at: 1s, op: create, pod: p1, containers: [{name: c1, cpu: 100, memory: 50}]}
- {at: 10s, op: add, pod: p1, containers: [{name: c2, temporary: logged, restart: Never}, {name: c3, temporary: logged, restart: Never, cpu: 100, memory: 50, restartOnResize: true}]}
- {at: 20s, op: setImage, pod: p1, updates: [{name: c2, image: v2}]}
- {at: 30s, op: resize, pod: p1, updates: [{name: c3, memory: 80}]}
