# Policies for hack/testing/policy-engines/run.sh. They do not mention pods/dynamic.
apiVersion: templates.gatekeeper.sh/v1
kind: ConstraintTemplate
metadata:
  name: podrules
spec:
  crd:
    spec:
      names:
        kind: PodRules
  targets:
    - target: admission.k8s.gatekeeper.sh
      rego: |
        package podrules

        # Like most templates in Gatekeeper's library, this rule skips UPDATE.
        violation[{"msg": msg}] {
          input.review.operation != "UPDATE"
          container := input.review.object.spec.containers[_]
          container.securityContext.capabilities.add[_] == "SYS_ADMIN"
          msg := sprintf("SYS_ADMIN is forbidden in container %v", [container.name])
        }

        violation[{"msg": msg}] {
          container := input.review.object.spec.containers[_]
          not startswith(container.image, "registry.k8s.io/")
          msg := sprintf("container %v can use images only from registry.k8s.io", [container.name])
        }
---
apiVersion: constraints.gatekeeper.sh/v1beta1
kind: PodRules
metadata:
  name: pod-rules
spec:
  match:
    kinds:
      - {apiGroups: [""], kinds: [Pod]}
---
apiVersion: mutations.gatekeeper.sh/v1
kind: Assign
metadata:
  name: working-directory
spec:
  applyTo:
    - {groups: [""], versions: [v1], kinds: [Pod]}
  location: "spec.containers[name: *].workingDir"
  parameters:
    assign:
      value: /tmp
