# The Pod of ray.yaml as the head of a KubeRay cluster. To add worker groups, give them the same
# template. See docs/tasks/run-ray.md.
apiVersion: v1
kind: ServiceAccount
metadata: {name: ray}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: ray}
# KubeRay generates the names of the Pods, so these rules cover the whole namespace. Run nothing
# else in that namespace.
rules:
- {apiGroups: [""], resources: [pods], verbs: [get, watch]}
- {apiGroups: [""], resources: [pods/dynamic], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: ray}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: ray}
subjects: [{kind: ServiceAccount, name: ray}]
---
apiVersion: ray.io/v1
kind: RayCluster
metadata: {name: ray}
spec:
  headGroupSpec:
    rayStartParams:
      disable-usage-stats: "true"
      num-cpus: "2"
      object-store-memory: "268435456"
      # The pod-level limit, less the 2Gi of the Ray container.
      memory: "4294967296"
    template:
      spec:
        serviceAccountName: ray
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
        # KubeRay takes the first container to be Ray. The broker only appends containers.
        - name: ray
          image: localhost/ray:node
          env:
          - name: RAY_RUNTIME_ENV_PLUGINS
            value: '[{"class": "ray_worker_container.plugin.WorkerContainerPlugin"}]'
          # Otherwise, a page of the object store counts against the first worker that touches it.
          - {name: RAY_preallocate_plasma_memory, value: "1"}
          - {name: RAY_AUTH_MODE, value: token}
          - {name: RAY_AUTH_TOKEN_PATH, value: /run/ray/token}
          resources:
            requests: {memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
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
