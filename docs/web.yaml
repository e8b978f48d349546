# The Pod that the examples of the manual assume. From the repository root, run:
#
#   kubectl apply -f docs/web.yaml
#   kubectl wait --for=condition=Ready pod/web
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{name: data, emptyDir: {}}]
  containers:
  - name: main
    image: registry.k8s.io/e2e-test-images/busybox:1.37.0-2
    command: [sh, -c, "echo hello >/tmp/index.html; httpd -f -p 8080 -h /tmp"]
    resources: {requests: {cpu: 10m}}
  - {name: proxy, image: "registry.k8s.io/e2e-test-images/agnhost:2.66.1"}
