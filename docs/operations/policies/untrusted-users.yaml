# Limits pods/dynamic to plain containers and scratch volumes next to one protected container. The
# policy lists what it allows, so it also denies the fields that later versions of Kubernetes add.
#
# Apply it with kustomization.yaml. It reads its settings from the namespace, and leaves metadata to
# immutable-metadata.yaml and privileges to the restricted Pod Security Standard.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: untrusted-users
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:   [""]
        apiVersions: ["v1"]
        operations:  ["UPDATE"]
        resources:   ["pods/dynamic"]
  variables:
    - name: protected
      expression: namespaceObject.metadata.annotations['example.com/protected-container']
    - name: registries
      expression: namespaceObject.metadata.annotations['example.com/registries'].split(',').map(r, r.trim())
    # dyn() lets an expression iterate over the names of the fields that an object sets.
    - name: spec
      expression: dyn(object.spec)
    - name: oldSpec
      expression: dyn(oldObject.spec)
    # A new image or size takes over a container, so the rules for added containers apply.
    - name: changed
      expression: >-
        variables.spec.containers.filter(c, !variables.oldSpec.containers.exists(o, o.name == c.name && o == c))
    - name: protectedContainers
      expression: >-
        variables.oldSpec.containers.filter(c, c.name == variables.protected) +
        variables.oldSpec.?initContainers.orValue([])
    - name: protectedVolumes
      expression: >-
        variables.oldSpec.?volumes.orValue([]).map(v, v.name).filter(name, variables.protectedContainers.exists(c,
          c.?volumeMounts.orValue([]).exists(m, m.name == name) ||
          c.?volumeDevices.orValue([]).exists(d, d.name == name) ||
          c.?env.orValue([]).exists(e, e.?valueFrom.?fileKeyRef.?volumeName.orValue('') == name)))
    # Probes and hooks run from the node. A named port can match a Service or a NetworkPolicy.
    - name: containerFields
      expression: >-
        ['name', 'image', 'imagePullPolicy', 'command', 'args', 'workingDir', 'env', 'resources',
         'resizePolicy', 'restartPolicy', 'restartPolicyRules', 'volumeMounts', 'securityContext',
         'terminationMessagePath', 'terminationMessagePolicy', 'stdin', 'stdinOnce', 'tty']
    - name: exemption
      expression: "'readiness-exempt.dynamic-containers/'"
  validations:
    # The Pod must be one that the other rules can protect.
    - expression: variables.protectedContainers.exists(c, c.name == variables.protected)
      messageExpression: >-
        "the pod has no container '" + variables.protected + "' to protect; rename the container, or " +
        "change the annotation example.com/protected-container of the namespace"
    - expression: >-
        ['cpu', 'memory'].all(name,
          quantity(variables.oldSpec.?resources.?limits[?name].orValue('0')).isGreaterThan(quantity('0')))
      message: "the pod needs cpu and memory limits in spec.resources"
    - expression: >-
        variables.protectedContainers.exists(c, c.?resources.?limits[?'ephemeral-storage'].hasValue())
      message: "the protected container needs an ephemeral-storage limit, which applies to the whole pod"
    - expression: "!variables.oldSpec.?shareProcessNamespace.orValue(false)"
      message: "the pod must not set spec.shareProcessNamespace"

    # The rest of the Pod stays as it is.
    - expression: >-
        [variables.spec, variables.oldSpec].all(spec, spec.all(field,
          field in ['containers', 'volumes'] || variables.spec[?field] == variables.oldSpec[?field]))
      message: "only spec.containers and spec.volumes can be changed"
    # kubectl exec, cp and logs default to the first container.
    - expression: >-
        variables.spec.containers.filter(c, c.name == variables.protected) ==
          variables.oldSpec.containers.filter(c, c.name == variables.protected) &&
        (variables.oldSpec.containers[0].name != variables.protected ||
          variables.spec.containers[0].name == variables.protected)
      messageExpression: >-
        "container '" + variables.protected + "' cannot be changed, removed or moved from the first position"
    - expression: >-
        variables.changed.all(c, c.?restartPolicyRules.orValue([]).all(rule, rule.action == 'Restart'))
      message: "restartPolicyRules can only have the action Restart"
    - expression: >-
        variables.changed.all(c, c.?volumeMounts.orValue([]).all(m, !(m.name in variables.protectedVolumes)))
      messageExpression: >-
        'these volumes are protected and cannot be mounted: ' + variables.protectedVolumes.join(', ')
    - expression: >-
        variables.spec.containers.all(c,
          object.metadata.?annotations[?(variables.exemption + c.name)].hasValue() ||
          !oldObject.metadata.?annotations[?(variables.exemption + c.name)].hasValue() &&
          variables.oldSpec.containers.exists(o, o.name == c.name))
      message: "added containers must be exempt from Pod readiness; use kubectl dynamic run, or add --readiness-exempt"

    # Containers.
    - expression: >-
        variables.spec.containers.all(c, variables.oldSpec.containers.exists(o, o.name == c.name)) ||
        size(variables.spec.containers) + size(object.?status.?containerStatuses.orValue([]).filter(s,
          !s.?state.?terminated.hasValue() && !variables.spec.containers.exists(c, c.name == s.name))) <= 5
      message: "the pod can have 5 regular containers, including terminating ones; remove containers first"
    - expression: variables.changed.all(c, variables.registries.exists(r, c.image.startsWith(r + '/')))
      messageExpression: >-
        'images must come from one of these registries: ' + variables.registries.join(', ')
    - expression: variables.changed.all(c, c.all(field, field in variables.containerFields))
      messageExpression: >-
        'remove ' + variables.changed.map(c, c.filter(field, !(field in variables.containerFields)))
          .filter(fields, size(fields) > 0)[0].join(', ') + ' from the container'
    - expression: variables.changed.all(c, !c.?resources.?claims.hasValue())
      message: "remove resources.claims from the container"
    # A profile on the node can allow anything, so a container can only repeat the Pod's profile.
    - expression: >-
        variables.changed.all(c,
          ['seccompProfile', 'appArmorProfile'].all(field, c.?securityContext[?field].optMap(profile,
            variables.spec.?securityContext[?field].optMap(podProfile, profile == podProfile)
              .orValue(profile.type == 'RuntimeDefault')).orValue(true)) &&
          !c.?securityContext.?seLinuxOptions.hasValue() && !c.?securityContext.?capabilities.?add.hasValue() &&
          c.?securityContext.?procMount.orValue('Default') == 'Default')
      message: "securityContext cannot choose a seccomp, AppArmor or SELinux profile, add capabilities or set procMount"
    # Pod Security allows root in a Pod with a user namespace.
    - expression: >-
        variables.changed.all(c,
          c.?securityContext.?runAsUser.orValue(1) != 0 && c.?securityContext.?runAsNonRoot.orValue(true))
      message: "securityContext cannot set runAsUser to 0 or runAsNonRoot to false"
    # The other sources read Secrets, ConfigMaps and volumes, or copy large values many times.
    - expression: >-
        variables.changed.all(c, c.?env.orValue([]).all(e, !has(e.valueFrom) ||
          has(e.valueFrom.fieldRef) && !e.valueFrom.fieldRef.fieldPath.startsWith('metadata.annotations')))
      message: "env.valueFrom can only be a fieldRef, and not to an annotation; use env.value"
    # The kubelet expands references in its own memory, and each variable can double the size.
    - expression: >-
        variables.changed.all(c,
          (c.?command.orValue([]) + c.?args.orValue([]) + c.?env.orValue([]).map(e, e.?value.orValue('')))
            .all(value, !value.replace('$$', '').contains('$(')))
      message: "command, args and env cannot have $(NAME) references; for a literal $(, write $$("
    # runc repeats these values in its errors. If an error exceeds the 64 KiB of a pipe, runc blocks
    # for two minutes outside of the Pod's limits, and the kubelet cannot remove the container.
    - expression: >-
        variables.changed.all(c,
          ([c.?workingDir.orValue(''), c.?terminationMessagePath.orValue(''),
            dyn((c.?command.orValue([]).filter(word, word != '/dev/kubelet-hold') +
              c.?args.orValue([]) + [''])[0])] +
            c.?volumeMounts.orValue([]).map(m, m.mountPath) + c.?env.orValue([]).map(e, e.name))
            .all(value, size(value) <= 1024) &&
          c.?env.orValue([]).all(e, !e.?value.orValue('').contains('\x00')))
      message: "paths, the executable and env names can have 1024 characters, and env values cannot contain NUL"
    # Each subPath is a mount on the node.
    - expression: >-
        variables.changed.all(c, size(c.?volumeMounts.orValue([])) <= 16 &&
          c.?volumeMounts.orValue([]).all(m, m.all(field, field in ['name', 'mountPath', 'readOnly'])))
      message: "a container can have 16 volumeMounts, with only name, mountPath and readOnly"

    # Volumes. No limit covers the memory of secret and projected volumes, or the disk space of
    # image volumes. Exceeding a sizeLimit evicts the whole Pod.
    - expression: >-
        variables.spec.?volumes.orValue([]).all(v,
          v in variables.oldSpec.?volumes.orValue([]) || has(v.emptyDir) && v.emptyDir.all(field, false))
      message: "an added or changed volume must be 'emptyDir: {}'"
    # With hundreds of volumes, policies exceed the CEL cost limit and deny every update.
    - expression: >-
        size(variables.spec.?volumes.orValue([])) <= 64 ||
        size(variables.spec.volumes) <= size(variables.oldSpec.?volumes.orValue([]))
      message: "spec.volumes can have at most 64 volumes; remove volumes first"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: untrusted-users
spec:
  policyName: untrusted-users
  validationActions: ["Deny"]
