# The recommended policies for untrusted users of pods/dynamic. They apply to namespaces with the
# label example.com/untrusted=true. See ../threat-model.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - allowed-fields.yaml
  # List your registries in this file.
  - allowed-images.yaml
  - immutable-metadata.yaml
  - limited-containers.yaml
  - max-containers.yaml
  - protected-container.yaml
  - unprivileged-containers.yaml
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
