# Protects the container named "agent". Denies adding, removing, or changing a container with that
# name in an existing Pod. Also denies the updates to pods/dynamic that could restart or kill the
# container, reach its volumes, or make the Pod unready.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: protected-container
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:   [""]
        apiVersions: ["v1"]
        operations:  ["UPDATE"]
        resources:   ["pods", "pods/resize", "pods/dynamic"]
  variables:
    - name: containers
      expression: object.spec.containers + object.spec.?initContainers.orValue([])
    - name: oldContainers
      expression: oldObject.spec.containers + oldObject.spec.?initContainers.orValue([])
    - name: guarded
      expression: >-
        request.?subResource.orValue('') == 'dynamic' && variables.oldContainers.exists(c, c.name == 'agent')
    - name: changed
      expression: variables.containers.filter(c, !variables.oldContainers.exists(o, o.name == c.name && o == c))
    - name: protectedVolumes
      expression: >-
        object.spec.?volumes.orValue([]).map(v, v.name).filter(name,
          (object.spec.containers.filter(c, c.name == 'agent') + object.spec.?initContainers.orValue([])).exists(c,
            c.?volumeMounts.orValue([]).exists(m, m.name == name) ||
            c.?volumeDevices.orValue([]).exists(d, d.name == name) ||
            c.?env.orValue([]).exists(e, e.?valueFrom.?fileKeyRef.?volumeName.orValue('') == name)))
    - name: exemption
      expression: "'readiness-exempt.dynamic-containers/'"
  validations:
    - expression: >-
        variables.containers.filter(c, c.name == 'agent') == variables.oldContainers.filter(c, c.name == 'agent')
      message: "container 'agent' is protected and cannot be added, removed, or changed in an existing pod"
    - expression: >-
        !variables.guarded ||
        variables.changed.all(c, c.?restartPolicyRules.orValue([]).all(rule, rule.action != 'RestartAllContainers'))
      message: "container 'agent' is protected, so containers with a RestartAllContainers rule cannot be added or changed"
    - expression: >-
        !variables.guarded || size(variables.changed) == 0 ||
        !object.spec.?shareProcessNamespace.orValue(false) && !object.spec.?hostPID.orValue(false)
      message: "container 'agent' is protected, so containers that share its process namespace cannot be added or changed"
    - expression: >-
        !variables.guarded ||
        object.spec.?activeDeadlineSeconds == oldObject.spec.?activeDeadlineSeconds && object.spec.?resources == oldObject.spec.?resources
      message: "container 'agent' is protected, so spec.activeDeadlineSeconds and spec.resources cannot be changed"
    - expression: "!variables.guarded || object.spec.?initContainers == oldObject.spec.?initContainers"
      message: "container 'agent' is protected, so init containers cannot be changed"
    # kubectl exec, cp and logs default to the first container.
    - expression: >-
        !variables.guarded || oldObject.spec.containers[0].name != 'agent' || object.spec.containers[0].name == 'agent'
      message: "container 'agent' is protected, so it must stay the first container"
    - expression: >-
        !variables.guarded ||
        variables.changed.all(c, c.?volumeMounts.orValue([]).all(m, !(m.name in variables.protectedVolumes)))
      messageExpression: >-
        "container 'agent' is protected, so other containers cannot mount these volumes: " +
        variables.protectedVolumes.join(', ')
    - expression: >-
        !variables.guarded || object.spec.containers.all(c,
          object.metadata.?annotations[?(variables.exemption + c.name)].hasValue() ||
          !oldObject.metadata.?annotations[?(variables.exemption + c.name)].hasValue() &&
          oldObject.spec.containers.exists(o, o.name == c.name))
      message: >-
        container 'agent' is protected, so added containers must be exempt from Pod readiness; use
        kubectl dynamic run, or add --readiness-exempt
    # Exceeding a sizeLimit evicts the whole Pod, and data in memory outlasts its container's limit.
    - expression: >-
        !variables.guarded ||
        object.spec.?volumes.orValue([]).all(v, oldObject.spec.?volumes.orValue([]).exists(o, o.name == v.name) ||
          !v.?emptyDir.?sizeLimit.hasValue() && v.?emptyDir.?medium.orValue('') == '')
      message: "container 'agent' is protected, so emptyDir volumes with a sizeLimit or a medium cannot be added"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: protected-container
spec:
  policyName: protected-container
  validationActions: ["Deny"]
