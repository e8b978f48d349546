# Limits pods/dynamic to plain containers and scratch volumes. Most other fields make the kubelet
# read data or do work for the user, outside of the Pod's limits and its NetworkPolicy. The policy
# lists what it allows, so it also denies the fields that later versions of Kubernetes add.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: allowed-fields
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:   [""]
        apiVersions: ["v1"]
        operations:  ["UPDATE"]
        resources:   ["pods/dynamic"]
  variables:
    # dyn() lets an expression iterate over the names of the fields that an object sets.
    - name: spec
      expression: dyn(object.spec)
    - name: oldSpec
      expression: dyn(oldObject.spec)
    # A new image takes over a container, so the rules for added containers apply.
    - name: added
      expression: >-
        variables.spec.containers.filter(c,
          !variables.oldSpec.containers.exists(o, o.name == c.name && o.image == c.image))
    # Probes and hooks run from the node. A named port can match a Service or a NetworkPolicy.
    - name: containerFields
      expression: >-
        ['name', 'image', 'imagePullPolicy', 'command', 'args', 'workingDir', 'env', 'resources',
         'resizePolicy', 'restartPolicy', 'restartPolicyRules', 'volumeMounts', 'securityContext',
         'terminationMessagePath', 'terminationMessagePolicy', 'stdin', 'stdinOnce', 'tty']
  validations:
    - expression: >-
        [variables.spec, variables.oldSpec].all(spec, spec.all(field,
          field in ['containers', 'volumes'] || variables.spec[?field] == variables.oldSpec[?field]))
      message: "field not allowed: only spec.containers and spec.volumes can be changed through pods/dynamic"
    - expression: variables.added.all(c, c.all(field, field in variables.containerFields))
      messageExpression: >-
        'field not allowed: remove ' + variables.added.map(c,
          c.filter(field, !(field in variables.containerFields)))
          .filter(fields, size(fields) > 0)[0].join(', ') + ' from the container'
    - expression: variables.added.all(c, !c.?resources.?claims.hasValue())
      message: "field not allowed: remove resources.claims from the container"
    # The other sources read Secrets, ConfigMaps and volumes, or copy large values many times.
    - expression: >-
        variables.added.all(c, c.?env.orValue([]).all(e, !has(e.valueFrom) ||
          has(e.valueFrom.fieldRef) && !e.valueFrom.fieldRef.fieldPath.startsWith('metadata.annotations')))
      message: "field not allowed: env.valueFrom can only be a fieldRef, and not to an annotation; use env.value"
    # The kubelet expands references in its own memory, and each variable can double the size.
    - expression: >-
        variables.added.all(c,
          (c.?command.orValue([]) + c.?args.orValue([]) + c.?env.orValue([]).map(e, e.?value.orValue('')))
            .all(value, !value.replace('$$', '').contains('$(')))
      message: "field not allowed: command, args and env cannot have $(NAME) references; for a literal $(, write $$("
    # runc repeats these values in its errors. If an error exceeds the 64 KiB of a pipe, runc blocks
    # for two minutes outside of the Pod's limits, and the kubelet cannot remove the container.
    - expression: >-
        variables.added.all(c,
          ([c.?workingDir.orValue(''), c.?terminationMessagePath.orValue(''),
            dyn((c.?command.orValue([]) + c.?args.orValue([]) + [''])[0])] +
            c.?volumeMounts.orValue([]).map(m, m.mountPath) + c.?env.orValue([]).map(e, e.name))
            .all(value, size(value) <= 1024) &&
          c.?env.orValue([]).all(e, !e.?value.orValue('').contains('\x00')))
      message: "field not allowed: paths, the executable and env names can have 1024 characters, and env values cannot contain NUL"
    # Each subPath is a mount on the node.
    - expression: >-
        variables.added.all(c, size(c.?volumeMounts.orValue([])) <= 16 &&
          c.?volumeMounts.orValue([]).all(m, m.all(field, field in ['name', 'mountPath', 'readOnly'])))
      message: "field not allowed: a container can have 16 volumeMounts, with only name, mountPath and readOnly"
    # No limit covers the memory of secret and projected volumes, or the disk space of image
    # volumes.
    - expression: >-
        variables.spec.?volumes.orValue([]).all(v,
          v in variables.oldSpec.?volumes.orValue([]) || has(v.emptyDir) && v.emptyDir.all(field, false))
      message: "field not allowed: an added or changed volume must be 'emptyDir: {}'"
    # With hundreds of volumes, policies exceed the CEL cost limit and deny every update.
    - expression: >-
        size(variables.spec.?volumes.orValue([])) <= 64 ||
        size(variables.spec.volumes) <= size(variables.oldSpec.?volumes.orValue([]))
      message: "field not allowed: spec.volumes can have at most 64 volumes; remove volumes first"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: allowed-fields
spec:
  policyName: allowed-fields
  validationActions: ["Deny"]
