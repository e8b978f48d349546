# Requires added containers to have CPU and memory limits, at either the container or the Pod level,
# and denies removing those limits. A limit of 0 counts as no limit. Containers that already lack
# limits are exempt, so that you can still update Pods that predate the policy. Also denies changes
# to pod-level resources through pods/dynamic.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: limited-containers
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:   [""]
        apiVersions: ["v1"]
        operations:  ["UPDATE"]
        resources:   ["pods/dynamic", "pods/resize"]
  variables:
    - name: unlimited
      expression: >-
        object.spec.containers.filter(c,
          !['cpu', 'memory'].all(r,
            [c.?resources.?limits, object.spec.?resources.?limits].exists(limits,
              quantity(limits.orValue({})[?r].orValue('0')).isGreaterThan(quantity('0'))))).map(c, c.name)
    - name: unlimitedBefore
      expression: >-
        oldObject.spec.containers.filter(c,
          !['cpu', 'memory'].all(r,
            [c.?resources.?limits, oldObject.spec.?resources.?limits].exists(limits,
              quantity(limits.orValue({})[?r].orValue('0')).isGreaterThan(quantity('0'))))).map(c, c.name)
    - name: denied
      expression: variables.unlimited.filter(name, !(name in variables.unlimitedBefore))
  validations:
    - expression: size(variables.denied) == 0
      messageExpression: >-
        'containers must have cpu and memory limits: ' + variables.denied.join(', ')
    - expression: >-
        request.subResource != 'dynamic' || object.spec.?resources == oldObject.spec.?resources
      message: "containers must have cpu and memory limits: spec.resources cannot be changed through pods/dynamic"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: limited-containers
spec:
  policyName: limited-containers
  validationActions: ["Deny"]
