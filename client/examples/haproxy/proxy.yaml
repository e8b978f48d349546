# The HAProxy sidecar. policy.yaml adds this container to new Pods. See
# docs/tasks/swap.md.
apiVersion: v1
kind: PodTemplate
metadata: {name: proxy}
template:
  spec:
    containers:
    - name: proxy-1
      image: localhost/haproxy:2.6
      # -x takes over the listeners of a running HAProxy. With -W, HAProxy also starts if there is
      # none.
      args: [-W, -db, -f, /etc/haproxy/haproxy.cfg, -x, /run/haproxy/admin.sock]
      # Each version needs a health port that the previous version does not use.
      env: [{name: HEALTH_PORT, value: "8404"}]
      readinessProbe: {httpGet: {path: /ready, port: 8404}, periodSeconds: 1, timeoutSeconds: 2}
      volumeMounts:
      - {name: haproxy-config, mountPath: /etc/haproxy}
      - {name: haproxy-socket, mountPath: /run/haproxy}
    # A PodTemplate must declare its volumes. The policy does not copy them.
    volumes: [{name: haproxy-config}, {name: haproxy-socket}]
