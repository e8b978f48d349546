# Protects the container named "agent". Denies adding, removing, or changing a container with that
# name in an existing Pod.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: protected-container
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:   [""]
        apiVersions: ["v1"]
        operations:  ["UPDATE"]
        resources:   ["pods", "pods/resize", "pods/dynamic"]
  validations:
    - expression: >-
        object.spec.containers.filter(c, c.name == 'agent') == oldObject.spec.containers.filter(c, c.name == 'agent')
      message: "container 'agent' is protected and cannot be added, removed, or changed in an existing pod"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: protected-container
spec:
  policyName: protected-container
  validationActions: ["Deny"]
