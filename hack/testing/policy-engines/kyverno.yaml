# Policies for hack/testing/policy-engines/run.sh. They do not mention pods/dynamic.
apiVersion: kyverno.io/v1
kind: ClusterPolicy
metadata:
  name: pod-rules
spec:
  background: false
  rules:
    # This rule skips UPDATE.
    - name: capabilities
      match:
        any:
          - resources: {kinds: [Pod], operations: [CREATE]}
      validate:
        failureAction: Enforce
        message: SYS_ADMIN is forbidden
        deny:
          conditions:
            any:
              - key: SYS_ADMIN
                operator: AnyIn
                value: "{{ request.object.spec.containers[].securityContext.capabilities.add[] }}"
    - name: images
      match:
        any:
          - resources: {kinds: [Pod]}
      validate:
        failureAction: Enforce
        message: containers can use images only from registry.k8s.io
        pattern:
          spec:
            containers:
              - image: registry.k8s.io/*
    - name: working-directory
      match:
        any:
          - resources: {kinds: [Pod], operations: [CREATE]}
      mutate:
        patchStrategicMerge:
          spec:
            containers:
              - (name): "?*"
                workingDir: /tmp
