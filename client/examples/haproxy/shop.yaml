# An application behind HAProxy. The Deployment has the volumes of the sidecar, and policy.yaml adds
# its container. See docs/tasks/swap.md.
apiVersion: v1
kind: ConfigMap
metadata: {name: haproxy}
data:
  haproxy.cfg: |
    global
      maxconn 1000
      # The next version receives the listeners through this socket.
      stats socket /run/haproxy/admin.sock mode 600 level admin expose-fd listeners
    defaults
      mode http
      timeout connect 5s
      timeout client 30s
      timeout server 30s
      # While draining, close a keep-alive connection only after a response that says so.
      option idle-close-on-response
      # Idle connections must time out within the Pod's grace period.
      timeout http-keep-alive 20s
    listen shop
      bind :8080
      server app 127.0.0.1:8081
    frontend health
      bind ":${HEALTH_PORT}"
      monitor-uri /ready
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: 1
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop, example.com/sidecar: proxy}}
    spec:
      containers:
      - name: app
        image: registry.k8s.io/e2e-test-images/agnhost:2.66.1
        args: [netexec, --http-port=8081, --udp-port=-1]
      volumes:
      - {name: haproxy-config, configMap: {name: haproxy}}
      - {name: haproxy-socket, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  type: NodePort
  selector: {app: shop}
  ports: [{port: 80, targetPort: 8080}]
