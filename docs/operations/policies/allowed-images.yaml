# Requires container images to come from the listed registries, regardless of how the container is
# added. The same applies to image volumes. Unchanged images are exempt, so that you can still
# update Pods that predate the policy.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: allowed-images
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:   [""]
        apiVersions: ["v1"]
        operations:  ["CREATE", "UPDATE"]
        resources:   ["pods", "pods/ephemeralcontainers", "pods/dynamic"]
  variables:
    - name: allowedPrefixes
      expression: "['registry.example.com/', 'registry.k8s.io/']"
    - name: containers
      expression: >-
        object.spec.containers +
        (has(object.spec.initContainers) ? object.spec.initContainers : []) +
        (has(object.spec.ephemeralContainers) ? object.spec.ephemeralContainers : [])
    - name: oldContainers
      expression: >-
        oldObject == null ? [] : oldObject.spec.containers +
        (has(oldObject.spec.initContainers) ? oldObject.spec.initContainers : []) +
        (has(oldObject.spec.ephemeralContainers) ? oldObject.spec.ephemeralContainers : [])
    - name: denied
      expression: >-
        variables.containers.filter(c,
          !variables.oldContainers.exists(o, o.name == c.name && o.image == c.image) &&
          !variables.allowedPrefixes.exists(prefix, c.image.startsWith(prefix)))
  validations:
    - expression: size(variables.denied) == 0
      messageExpression: >-
        'container images must come from an allowed registry: ' + variables.denied.map(c, c.name + ' (' + c.image + ')').join(', ')
    - expression: >-
        object.spec.?volumes.orValue([]).all(v, !has(v.image) ||
          oldObject != null && oldObject.spec.?volumes.orValue([]).exists(o, o.name == v.name) ||
          variables.allowedPrefixes.exists(prefix, v.image.reference.startsWith(prefix)))
      message: "container images must come from an allowed registry: this includes image volumes"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: allowed-images
spec:
  policyName: allowed-images
  validationActions: ["Deny"]
