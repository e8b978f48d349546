# The namespace of one untrusted user. kustomization.yaml sets its name.
apiVersion: v1
kind: Namespace
metadata:
  name: team
  labels:
    example.com/untrusted: "true"
    pod-security.kubernetes.io/enforce: restricted
  annotations:
    # The name of your own container in each Pod.
    example.com/protected-container: agent
    # Each image of the user must be below one of these comma-separated registries or paths.
    example.com/registries: registry.example.com,registry.k8s.io
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: untrusted
subjects:
  - {apiGroup: rbac.authorization.k8s.io, kind: User, name: alice}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: untrusted}
---
# Do not add pods/attach or pods/exec, which also reach the protected container, or any other write.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: untrusted
rules:
  - {apiGroups: [""], resources: [pods], verbs: [get, watch]}
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
  - {apiGroups: [""], resources: [pods/dynamic], verbs: [get, patch]}
---
apiVersion: v1
kind: ResourceQuota
metadata:
  name: untrusted
spec:
  hard:
    pods: 10
    limits.cpu: 8
    limits.memory: 16Gi
    limits.ephemeral-storage: 16Gi
---
# Denies all traffic. Add a policy for each connection that your Pods need.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: untrusted
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
