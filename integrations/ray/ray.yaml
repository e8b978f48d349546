# A one-node Ray cluster whose workers can run as added containers. The Pod meets the restricted Pod
# Security level. Apply ../broker/rbac.yaml first. See integrations/ray/README.md.
apiVersion: v1
kind: Pod
metadata:
  name: ray
  annotations: {kubectl.kubernetes.io/default-container: ray}
spec:
  serviceAccountName: container-broker
  enableServiceLinks: false
  # A worker exits if it cannot see the raylet, and the raylet kills workers by process ID.
  shareProcessNamespace: true
  terminationGracePeriodSeconds: 5
  # Workers request nothing, so the Pod reserves the capacity for all of them.
  resources:
    requests: {cpu: 500m, memory: 6Gi}
    limits: {cpu: "2", memory: 6Gi}
  securityContext:
    runAsNonRoot: true
    runAsUser: 1000
    runAsGroup: 1000
    seccompProfile: {type: RuntimeDefault}
    supplementalGroupsPolicy: Strict
  containers:
  - name: ray
    image: localhost/ray:node
    command:
    - ray
    - start
    - --head
    - --block
    - --disable-usage-stats
    - --node-manager-port=6380
    - --num-cpus=2
    - --object-store-memory=268435456
    # The pod-level limit, less the 2Gi of this container.
    - --memory=4294967296
    env:
    - name: RAY_RUNTIME_ENV_PLUGINS
      value: '[{"class": "ray_worker_container.plugin.WorkerContainerPlugin"}]'
    # Otherwise, a page of the object store counts against the first worker that touches it.
    - {name: RAY_preallocate_plasma_memory, value: "1"}
    # Otherwise, a driver that starts right after the raylet would start its own cluster.
    - {name: RAY_ADDRESS, value: auto}
    - {name: RAY_AUTH_MODE, value: token}
    - {name: RAY_AUTH_TOKEN_PATH, value: /run/ray/token}
    resources:
      requests: {memory: 2Gi}
      limits: {memory: 2Gi}
    securityContext:
      allowPrivilegeEscalation: false
      capabilities: {drop: [ALL]}
    startupProbe:
      tcpSocket: {port: 6380}
      periodSeconds: 1
      timeoutSeconds: 10
      failureThreshold: 180
    volumeMounts:
    - {name: ray, mountPath: /tmp/ray}
    - {name: object-store, mountPath: /dev/shm}
    - {name: ray-token, mountPath: /run/ray, readOnly: true}
    - {name: broker, mountPath: /run/broker, readOnly: true}
  - name: broker
    image: localhost/ray:node
    command:
    - broker
    - --namespace=$(NAMESPACE)
    - --pod=$(POD)
    - --name-prefix=worker-
    - --allow-image=localhost/ray:*
    - --volume-mount=ray:/tmp/ray
    - --max-containers-per-user=64
    env:
    - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
    - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    securityContext:
      # With Ray's UID, a task could read the token through /proc.
      runAsUser: 65532
      runAsGroup: 65532
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities: {drop: [ALL]}
    volumeMounts:
    - {name: broker, mountPath: /run/broker}
    - {name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
  volumes:
  - {name: ray, emptyDir: {}}
  - {name: object-store, emptyDir: {medium: Memory}}
  - {name: ray-token, secret: {secretName: ray-token}}
  - {name: broker, emptyDir: {}}
  - name: token
    projected:
      sources:
      - serviceAccountToken: {path: token}
      - configMap: {name: kube-root-ca.crt}
