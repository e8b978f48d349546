# A KubeRay cluster whose workers can run as added containers. The Pods meet the restricted Pod
# Security level. Apply ../broker/rbac.yaml first. See integrations/ray/README.md.
apiVersion: ray.io/v1
kind: RayCluster
metadata: {name: ray}
spec:
  rayVersion: 2.61.0
  authOptions: {mode: token}
  headGroupSpec:
    rayStartParams: &parameters
      disable-usage-stats: "true"
      # KubeRay would take these two values from the Ray container's resources. Use the pod-level
      # limits instead, less the 2Gi of that container.
      num-cpus: "2"
      memory: "4294967296"
      object-store-memory: "268435456"
    template: &template
      spec:
        serviceAccountName: container-broker
        enableServiceLinks: false
        # A worker exits if it cannot see the raylet, and the raylet kills workers by process ID.
        shareProcessNamespace: true
        terminationGracePeriodSeconds: 5
        # Workers request nothing, so the Pod reserves the capacity for all of them. Kueue charges
        # these requests.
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
          resources:
            requests: {memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
          - {name: ray, mountPath: /tmp/ray}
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
        - {name: broker, emptyDir: {}}
        - name: token
          projected:
            sources:
            - serviceAccountToken: {path: token}
            - configMap: {name: kube-root-ca.crt}
  workerGroupSpecs:
  - groupName: workers
    replicas: 1
    rayStartParams: *parameters
    template: *template
