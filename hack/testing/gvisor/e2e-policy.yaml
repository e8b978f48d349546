# Runs the pods of hack/testing/gvisor/run.sh's e2e specs with gVisor, without affecting other e2e
# runs. The first policy labels the namespaces that the script's user creates. The second policy
# sets the RuntimeClass of all pods in these namespaces, including the pods that controllers create.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: test-gvisor-namespaces}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [namespaces]}
  matchConditions:
  - {name: e2e-user, expression: request.userInfo.username == "test-gvisor"}
  mutations:
  - patchType: ApplyConfiguration
    applyConfiguration:
      expression: 'Object{metadata: Object.metadata{labels: {"test-gvisor": "true"}}}'
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: test-gvisor-namespaces}
spec: {policyName: test-gvisor-namespaces}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: test-gvisor-pods}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    namespaceSelector: {matchLabels: {test-gvisor: "true"}}
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}
    # Without this rule, fail-closed admission denies all updates to pods/dynamic.
    - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [pods/dynamic]}
  matchConditions:
  - {name: create, expression: request.operation == "CREATE"}
  mutations:
  - patchType: ApplyConfiguration
    applyConfiguration:
      expression: 'Object{spec: Object.spec{runtimeClassName: "gvisor"}}'
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: test-gvisor-pods}
spec: {policyName: test-gvisor-pods}
