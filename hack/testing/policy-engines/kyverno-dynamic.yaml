# An unrelated policy that names Pod/dynamic. It adds pods/dynamic to the webhooks that all of
# Kyverno's policies share.
apiVersion: kyverno.io/v1
kind: ClusterPolicy
metadata:
  name: unrelated
spec:
  background: false
  rules:
    - name: validate
      match:
        any:
          - resources: {kinds: [Pod/dynamic], operations: [UPDATE]}
      validate:
        failureAction: Enforce
        message: the pod must have a name
        pattern:
          metadata:
            name: "?*"
    - name: mutate
      match:
        any:
          - resources: {kinds: [Pod/dynamic], operations: [UPDATE]}
      mutate:
        patchStrategicMerge:
          metadata:
            annotations:
              example.com/dynamic: "true"
