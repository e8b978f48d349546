# An application behind HAProxy, which is a native sidecar and cannot hand over its port. See
# docs/tasks/swap.md.
apiVersion: v1
kind: ConfigMap
metadata: {name: web}
data:
  haproxy.cfg: |
    global
      maxconn 1000
    defaults
      mode http
      timeout connect 5s
      timeout client 30s
      timeout server 30s
      # While stopping, close a keep-alive connection only after a response that says so.
      option idle-close-on-response
      # Idle connections must time out within the Pod's grace period.
      timeout http-keep-alive 20s
    listen web
      bind :8080
      monitor-uri /ready
      server app 127.0.0.1:8081
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      initContainers:
      - name: proxy
        image: localhost/haproxy:2.6
        restartPolicy: Always
        args: [-W, -db, -f, /etc/haproxy/haproxy.cfg]
        readinessProbe: {httpGet: {path: /ready, port: 8080}, periodSeconds: 1, timeoutSeconds: 2}
        volumeMounts: [{name: config, mountPath: /etc/haproxy}]
      containers:
      - name: app
        image: registry.k8s.io/e2e-test-images/agnhost:2.66.1
        args: [netexec, --http-port=8081, --udp-port=-1]
      volumes: [{name: config, configMap: {name: web}}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: NodePort
  selector: {app: web}
  ports: [{port: 80, targetPort: 8080}]
