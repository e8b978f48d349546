# The workloads of hack/testing/lifecycle/run.sh. Each Service has one backend, on the node whose
# kubelet is replaced, so a request fails whenever that backend is not Ready.
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: Service
  metadata: {name: app}
  spec: {selector: {app: app}, ports: [{port: 80}]}
- apiVersion: v1
  kind: Service
  metadata: {name: web}
  spec: {selector: {app: web}, ports: [{port: 80}]}

# This Pod gets added containers.
- apiVersion: v1
  kind: Pod
  metadata: {name: app, labels: {app: app}}
  spec: &backend
    nodeSelector: {kubernetes.io/hostname: lifecycle-worker}
    containers:
    - name: main
      image: &image registry.k8s.io/e2e-test-images/busybox:1.37.0-2
      command: [sh, -c, "trap exit TERM; hostname | tee /tmp/index.html; httpd -f -h /tmp & wait"]
      resources: {requests: {cpu: 10m}}
      readinessProbe: {httpGet: {port: 80}, periodSeconds: 2, timeoutSeconds: 10}
      # Keep serving until kube-proxy has removed the endpoint.
      lifecycle: {preStop: {sleep: {seconds: 10}}}

# This Deployment never uses the feature. The suite replaces its Pod after each step.
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: *backend

# Each client logs the backend that has answered a request, or FAILED.
- apiVersion: v1
  kind: Pod
  metadata: {name: local-client}
  spec:
    nodeName: lifecycle-worker
    containers:
    - &client
      name: main
      image: *image
      command:
      - sh
      - -c
      - |
        get() { timeout 10 wget -q -O - "http://$1"; }
        for attempt in $(seq 300); do
          get "$APP_SERVICE_HOST" && get "$WEB_SERVICE_HOST" && break
          sleep 1
        done >/dev/null 2>&1
        for round in $(seq 30000); do
          get "$APP_SERVICE_HOST" || echo FAILED app
          get "$WEB_SERVICE_HOST" || echo FAILED web
          sleep 0.25
        done
- apiVersion: v1
  kind: Pod
  metadata: {name: remote-client}
  spec:
    nodeName: lifecycle-control-plane
    containers: [*client]
