# Adds the container from the PodTemplate "proxy" in the Pod's namespace to each new Pod with the
# label example.com/sidecar=proxy. See docs/tasks/upgrade-sidecar.md.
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
  mutations:
  - patchType: JSONPatch
    jsonPatch:
      expression: "[JSONPatch{op: 'add', path: '/spec/containers/-', value: params.template.spec.containers[0]}]"
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: proxy-sidecar}
spec:
  policyName: proxy-sidecar
  paramRef: {name: proxy, parameterNotFoundAction: Deny}
