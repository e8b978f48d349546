# Prevents users of pods/dynamic from running code with privileges. Applies to added containers, and
# to regular and init containers whose image changes. Other containers are exempt.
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
    - name: oldContainers
      expression: oldObject.spec.containers + oldObject.spec.?initContainers.orValue([])
    - name: changed
      expression: >-
        (object.spec.containers + object.spec.?initContainers.orValue([])).filter(c,
          !variables.oldContainers.exists(o, o.name == c.name && o.image == c.image))
    - name: hostPaths
      expression: object.spec.?volumes.orValue([]).filter(v, has(v.hostPath)).map(v, v.name)
  validations:
    - expression: >-
        variables.changed.all(c,
          !c.?securityContext.?allowPrivilegeEscalation.orValue(true) &&
          size(c.?securityContext.?capabilities.?add.orValue([])) == 0)
      message: "added containers and changed images must set allowPrivilegeEscalation to false and must not add capabilities"
    # A profile on the node can allow anything, so a container can only repeat the Pod's profile.
    - expression: >-
        variables.changed.all(c,
          ['seccompProfile', 'appArmorProfile'].all(field, dyn(c).?securityContext[?field].optMap(profile,
            dyn(object.spec).?securityContext[?field].optMap(podProfile, profile == podProfile)
              .orValue(profile.type == 'RuntimeDefault')).orValue(true)) &&
          c.?securityContext.?procMount.orValue('Default') == 'Default' &&
          !c.?securityContext.?seLinuxOptions.hasValue())
      message: "added containers and changed images must not relax seccomp, AppArmor, SELinux or procMount"
    - expression: >-
        variables.changed.all(c,
          c.?securityContext.?runAsUser.orValue(1) != 0 && c.?securityContext.?runAsNonRoot.orValue(true))
      message: "added containers and changed images must not set runAsUser to 0 or runAsNonRoot to false"
    - expression: >-
        variables.changed.all(c, c.?volumeMounts.orValue([]).all(m, !(m.name in variables.hostPaths)))
      message: "added containers and changed images must not mount hostPath volumes"
    - expression: >-
        variables.changed.all(c, c.?restartPolicyRules.orValue([]).all(rule, rule.action != 'RestartAllContainers'))
      message: "added containers and changed images must not have a RestartAllContainers rule, which reruns init containers"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: unprivileged-containers
spec:
  policyName: unprivileged-containers
  validationActions: ["Deny"]
