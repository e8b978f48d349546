# Denies changes to labels, annotations, finalizers and owner references through pods/dynamic.
# Without it, a user can evade policies that select Pods by label, join a Service, or block the
# deletion of the Pod.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: immutable-metadata
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:   [""]
        apiVersions: ["v1"]
        operations:  ["UPDATE"]
        resources:   ["pods/dynamic"]
  variables:
    - name: before
      expression: oldObject.metadata.?annotations.orValue({})
    - name: after
      expression: object.metadata.?annotations.orValue({})
    # The API server, its LimitRanger plugin, kubectl and "kubectl dynamic" write these
    # annotations.
    - name: exemptKeys
      expression: "['kubernetes.io/limit-ranger', 'kubectl.kubernetes.io/last-applied-configuration']"
    - name: exemptPrefixes
      expression: >-
        ['container.apparmor.security.beta.kubernetes.io/', 'expiry.dynamic-containers/',
         'readiness-exempt.dynamic-containers/']
  validations:
    - expression: object.metadata.?labels.orValue({}) == oldObject.metadata.?labels.orValue({})
      message: "metadata.labels cannot be changed through pods/dynamic"
    - expression: >-
        [variables.before, variables.after].all(annotations, annotations.all(key,
          variables.before[?key] == variables.after[?key] || key in variables.exemptKeys ||
          variables.exemptPrefixes.exists(prefix, key.startsWith(prefix))))
      message: "metadata.annotations cannot be changed through pods/dynamic"
    - expression: object.metadata.?generateName == oldObject.metadata.?generateName
      message: "metadata.generateName cannot be changed through pods/dynamic"
    - expression: object.metadata.?finalizers.orValue([]) == oldObject.metadata.?finalizers.orValue([])
      message: "metadata.finalizers cannot be changed through pods/dynamic"
    - expression: object.metadata.?ownerReferences.orValue([]) == oldObject.metadata.?ownerReferences.orValue([])
      message: "metadata.ownerReferences cannot be changed through pods/dynamic"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: immutable-metadata
spec:
  policyName: immutable-metadata
  validationActions: ["Deny"]
