# Allows adding and removing containers and volumes only in Pods that already have the opt-in label.
# The label cannot be changed through pods/dynamic, so setting it requires permission to create or
# update Pods.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: labeled-pods-only
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:   [""]
        apiVersions: ["v1"]
        operations:  ["UPDATE"]
        resources:   ["pods/dynamic"]
  variables:
    - name: label
      expression: "'example.com/dynamic-containers'"
    - name: before
      expression: >-
        has(oldObject.metadata.labels) && variables.label in oldObject.metadata.labels ? oldObject.metadata.labels[variables.label] : ''
    - name: after
      expression: >-
        has(object.metadata.labels) && variables.label in object.metadata.labels ? object.metadata.labels[variables.label] : ''
  validations:
    - expression: >-
        variables.before == 'allowed' ||
        object.spec.containers.map(c, c.name) == oldObject.spec.containers.map(c, c.name)
      messageExpression: >-
        'containers can only be added to and removed from pods with the label ' + variables.label + '=allowed'
    - expression: >-
        variables.before == 'allowed' ||
        object.spec.?volumes.orValue([]).map(v, v.name) == oldObject.spec.?volumes.orValue([]).map(v, v.name)
      messageExpression: >-
        'volumes can only be added to and removed from pods with the label ' + variables.label + '=allowed'
    - expression: variables.after == variables.before
      messageExpression: >-
        'the label ' + variables.label + ' cannot be changed through pods/dynamic'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: labeled-pods-only
spec:
  policyName: labeled-pods-only
  validationActions: ["Deny"]
