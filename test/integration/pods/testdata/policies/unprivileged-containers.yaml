# Requires added containers to disable privilege escalation and to add no capabilities. API
# validation already rejects adding privileged containers. Existing containers are exempt.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: unprivileged-containers
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:   [""]
        apiVersions: ["v1"]
        operations:  ["UPDATE"]
        resources:   ["pods/dynamic"]
  variables:
    - name: denied
      expression: >-
        object.spec.containers.filter(c,
          !oldObject.spec.containers.exists(o, o.name == c.name) &&
          (c.?securityContext.?allowPrivilegeEscalation.orValue(true) ||
          size(c.?securityContext.?capabilities.?add.orValue([])) > 0))
  validations:
    - expression: size(variables.denied) == 0
      messageExpression: >-
        'added containers must set allowPrivilegeEscalation to false and must not add capabilities: ' + variables.denied.map(c, c.name).join(', ')
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: unprivileged-containers
spec:
  policyName: unprivileged-containers
  validationActions: ["Deny"]
