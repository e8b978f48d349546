# Makes the Pod spec immutable after creation, except for the fields listed below. Denies image
# changes, ephemeral containers, and adding or removing containers through any subresource. This
# policy is from KEP-5972.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: pod-intent-immutable
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: ["v1"]
      operations: ["UPDATE"]
      resources: ["pods", "pods/*"]
    excludeResourceRules:
    - apiGroups: [""]
      apiVersions: ["v1"]
      # Skip kubelet status updates, which cannot mutate spec.
      operations: ["UPDATE"]
      resources: ["pods/status"]
  variables:
    # Assigning spec to variables widens its static CEL type to `dyn`, enabling
    # dynamic map key iteration (.all) across all present (non-omitted) JSON fields.
    - name: oldSpec
      expression: oldObject.spec
    - name: newSpec
      expression: object.spec
    # Top-level PodSpec fields allowed to be added, modified, or removed.
    - name: mutablePodFields
      expression: "['tolerations', 'activeDeadlineSeconds', 'schedulingGates']"
    # Per-container fields allowed to be added, modified, or removed.
    - name: mutableContainerFields
      expression: "['resources']"
    # Container lists are validated separately in the second rule rather than by deep equality.
    - name: containerListFields
      expression: "['containers', 'initContainers', 'ephemeralContainers']"
    # Pair each container list's [oldList, newList], defaulting omitted lists to [].
    - name: containerListPairs
      expression: >
        variables.containerListFields.map(f, [
          f in variables.oldSpec ? variables.oldSpec[f] : [],
          f in variables.newSpec ? variables.newSpec[f] : []
        ])
  validations:
    # 1. PodSpec check: every non-allowlisted field in oldSpec must still exist and be
    # deeply equal in newSpec, and newSpec cannot introduce new non-allowlisted fields.
    - expression: >
        variables.oldSpec.all(k,
          k in variables.containerListFields ||
          k in variables.mutablePodFields ||
          (k in variables.newSpec && variables.newSpec[k] == variables.oldSpec[k])
        ) &&
        variables.newSpec.all(k,
          k in variables.containerListFields ||
          k in variables.mutablePodFields ||
          k in variables.oldSpec
        )
      message: "pod spec field is immutable"
      reason: Invalid
    # 2. Container check: forbid adding, removing, or reordering containers in any list,
    # and require each container's fields to remain equal except mutableContainerFields.
    - expression: >
        variables.containerListPairs.all(p,
          p[0].map(c, c.name) == p[1].map(c, c.name) &&
          p[0].all(oc, p[1].exists(nc, nc.name == oc.name &&
            oc.all(k, k in variables.mutableContainerFields || (k in nc && nc[k] == oc[k])) &&
            nc.all(k, k in variables.mutableContainerFields || k in oc)
          ))
        )
      message: "containers are immutable, except allowed fields"
      reason: Invalid
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: pod-intent-immutable
spec:
  policyName: pod-intent-immutable
  validationActions: ["Deny"]
