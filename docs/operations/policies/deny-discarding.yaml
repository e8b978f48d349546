# Keeps users from erasing the status and the logs of a container, and from adding a container that
# has no log. See ../threat-model.md#deny-discarding.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: deny-discarding
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:   [""]
        apiVersions: ["v1"]
        operations:  ["UPDATE"]
        resources:   ["pods/dynamic"]
  variables:
    - name: oldNames
      expression: oldObject.spec.containers.map(c, c.name)
  validations:
    # The API server deletes a stale annotation in the next update, so deleting one must be allowed.
    - expression: >-
        object.metadata.?annotations.orValue({}).all(key,
          !key.startsWith('discard.dynamic-containers/') ||
          oldObject.metadata.?annotations[?key].orValue('') == object.metadata.annotations[key])
      message: "containers cannot be discarded"
    # Existing containers are exempt, so that a command that predates the policy blocks no update.
    - expression: >-
        object.spec.containers.all(c, c.name in variables.oldNames ||
          !c.?env.orValue([]).exists(e,
            e.name == 'DYNAMIC_CONTAINER_TEMPORARY' && e.?value.orValue('') == 'attached'))
      message: >-
        the output of containers cannot be discarded; set the variable DYNAMIC_CONTAINER_TEMPORARY
        to logged instead of attached
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: deny-discarding
spec:
  policyName: deny-discarding
  validationActions: ["Deny"]
