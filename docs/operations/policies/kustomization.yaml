# The recommended policies for untrusted users of pods/dynamic. They apply to namespaces with the
# label example.com/untrusted=true. See ../threat-model.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - immutable-metadata.yaml
  - limited-containers.yaml
  - max-containers.yaml
  - protected-container.yaml
  - unprivileged-containers.yaml
  # List your registries in this file, then enable it.
  # - allowed-images.yaml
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
