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
    - name: changed
      expression: >-
        variables.after.filter(key, variables.before[?key] != variables.after[?key]) +
        variables.before.filter(key, !(key in variables.after))
    # "kubectl dynamic" writes these annotations.
    - name: exemptPrefixes
      expression: "['expiry.dynamic-containers/', 'readiness-exempt.dynamic-containers/']"
    # The managedFields entries of server-side apply through pods/dynamic that claim metadata.
    - name: claims
      expression: >-
        dyn(object.metadata).?managedFields.orValue([]).filter(entry,
          entry.operation == 'Apply' && entry.?subresource.orValue('') == 'dynamic' &&
          entry.?fieldsV1[?'f:metadata'].optMap(fields, !fields.all(field, field == 'f:annotations' &&
            fields[field].all(key, variables.exemptPrefixes.exists(prefix, key.startsWith('f:' + prefix)))))
            .orValue(false))
  validations:
    - expression: object.metadata.?labels.orValue({}) == oldObject.metadata.?labels.orValue({})
      message: "metadata.labels cannot be changed through pods/dynamic"
    # The API server deletes the AppArmor annotation of a removed container, and rejects other
    # changes. It also limits the discard annotations to one for each removed container.
    - expression: >-
        variables.changed.all(key, key.startsWith('container.apparmor.security.beta.kubernetes.io/') ||
          key.startsWith('discard.dynamic-containers/') ||
          variables.exemptPrefixes.exists(prefix, key.startsWith(prefix)))
      message: "metadata.annotations cannot be changed through pods/dynamic"
    # The kubelet copies annotations into downward API volumes, in memory that no limit covers.
    - expression: >-
        variables.changed.all(key, size(variables.after[?key].orValue('')) <= 64) &&
        (variables.changed.all(key, key in variables.before) ||
          size(variables.after.filter(key, variables.exemptPrefixes.exists(prefix, key.startsWith(prefix)))) <= 32)
      message: >-
        metadata.annotations cannot be changed through pods/dynamic, except for 32 expiry and
        readiness annotations of up to 64 characters
    - expression: object.metadata.?generateName == oldObject.metadata.?generateName
      message: "metadata.generateName cannot be changed through pods/dynamic"
    - expression: object.metadata.?finalizers.orValue([]) == oldObject.metadata.?finalizers.orValue([])
      message: "metadata.finalizers cannot be changed through pods/dynamic"
    - expression: object.metadata.?ownerReferences.orValue([]) == oldObject.metadata.?ownerReferences.orValue([])
      message: "metadata.ownerReferences cannot be changed through pods/dynamic"
    # If a user applies the current value of a field, its owner can no longer remove it with apply.
    # Claims from before this policy can stay or shrink, as when the API server removes a container.
    - expression: >-
        variables.claims.all(entry, dyn(oldObject.metadata).?managedFields.orValue([]).exists(old,
          old.?manager == entry.?manager && old.operation == 'Apply' && old.?subresource.orValue('') == 'dynamic' &&
          entry.fieldsV1['f:metadata'].all(field, old.?fieldsV1[?'f:metadata'][?field].optMap(claimed,
            entry.fieldsV1['f:metadata'][field].all(key, key in claimed)).orValue(false))))
      message: "metadata cannot be applied through pods/dynamic; omit labels, annotations, finalizers and owner references"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: immutable-metadata
spec:
  policyName: immutable-metadata
  validationActions: ["Deny"]
