# Denies updates that grow a Pod beyond five regular containers. You can still remove containers
# from a Pod that was created with more than five.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: max-containers
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:   [""]
        apiVersions: ["v1"]
        operations:  ["UPDATE"]
        resources:   ["pods/dynamic"]
  validations:
    - expression: >-
        size(object.spec.containers) <= 5 || size(object.spec.containers) <= size(oldObject.spec.containers)
      messageExpression: >-
        'the pod would have ' + string(size(object.spec.containers)) + ' regular containers; at most 5 are allowed'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: max-containers
spec:
  policyName: max-containers
  validationActions: ["Deny"]
