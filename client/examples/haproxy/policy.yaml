# Adds the container from the PodTemplate "proxy" in the Pod's namespace to each new Pod with the
# label example.com/sidecar=proxy. See docs/tasks/swap.md.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: proxy-sidecar}
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
  paramKind: {apiVersion: v1, kind: PodTemplate}
  matchConstraints:
    objectSelector: {matchLabels: {example.com/sidecar: proxy}}
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}
    # Without this rule, fail-closed admission denies all updates to pods/dynamic for these Pods.
    - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [pods/dynamic]}
  matchConditions:
  - {name: creation, expression: "request.operation == 'CREATE'"}
  # Create-equivalent admission also presents a swap as a CREATE, of a Pod that has the sidecar.
  - {name: no-sidecar, expression: "!object.spec.containers.exists(c, c.name.startsWith('proxy-'))"}
  variables:
  - {name: c, expression: "params.template.spec.containers[0]"}
  mutations:
  - patchType: JSONPatch
    jsonPatch:
      # A patch cannot contain the typed container itself. If the sidecar gets more fields, add them
      # here.
      expression: |
        [JSONPatch{op: 'add', path: '/spec/containers/-', value: Object.spec.containers{
          name: variables.c.name,
          image: variables.c.image,
          args: variables.c.args.map(a, a),
          env: variables.c.env.map(e, Object.spec.containers.env{name: e.name, value: e.value}),
          volumeMounts: variables.c.volumeMounts.map(m, Object.spec.containers.volumeMounts{name: m.name, mountPath: m.mountPath}),
          readinessProbe: Object.spec.containers.readinessProbe{
            httpGet: Object.spec.containers.readinessProbe.httpGet{
              path: variables.c.readinessProbe.httpGet.path,
              port: variables.c.readinessProbe.httpGet.port},
            periodSeconds: variables.c.readinessProbe.periodSeconds,
            timeoutSeconds: variables.c.readinessProbe.timeoutSeconds}}}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: proxy-sidecar}
spec:
  policyName: proxy-sidecar
  paramRef: {name: proxy, parameterNotFoundAction: Deny}
