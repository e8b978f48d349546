# Denies additions that leave a Pod with more than five regular containers. A removed container
# counts until it has terminated. You can always remove containers.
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
  variables:
    - name: names
      expression: object.spec.containers.map(c, c.name)
    - name: count
      expression: >-
        size(variables.names) + size(object.?status.?containerStatuses.orValue([]).filter(s,
          !(s.name in variables.names) && !s.?state.?terminated.hasValue()))
  validations:
    - expression: >-
        variables.count <= 5 ||
        variables.names.all(name, oldObject.spec.containers.exists(c, c.name == name))
      messageExpression: >-
        'the pod would have ' + string(variables.count) + ' regular containers, including terminating ones; at most 5 are allowed'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: max-containers
spec:
  policyName: max-containers
  validationActions: ["Deny"]
