# The recommended setup for untrusted users of pods/dynamic. See ../threat-model.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: team
resources:
  # Your settings are in this file.
  - untrusted-namespace.yaml
  - untrusted-users.yaml
  - immutable-metadata.yaml
patches:
  - target:
      kind: ValidatingAdmissionPolicyBinding
    patch: |-
      - op: add
        path: /spec/matchResources
        value:
          namespaceSelector:
            matchLabels:
              example.com/untrusted: "true"
