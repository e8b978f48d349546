# The warm pool of the MCP server, and the permissions that the server needs. Apply this file in a
# namespace that has no other Pods.
apiVersion: apps/v1
kind: Deployment
metadata: {name: workspaces}
spec:
  replicas: 2
  selector: {matchLabels: {workspace: idle}}
  template:
    metadata: {labels: {workspace: idle}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 1
      securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
      # All commands of a workspace share these resources.
      resources:
        requests: {cpu: 50m, memory: 64Mi}
        limits: {cpu: "1", memory: 512Mi}
      # As in a terminal, a command can list and signal the other commands.
      shareProcessNamespace: true
      # The kubelet evicts a workspace that exceeds a size limit.
      volumes:
      - {name: workspace, emptyDir: {sizeLimit: 1Gi}}
      - {name: home, emptyDir: {sizeLimit: 1Gi}}
      - {name: tmp, emptyDir: {sizeLimit: 1Gi}}
      # Add an init container for each allowed image, so that the node has it before any claim.
      initContainers:
      - name: pull-busybox
        image: registry.k8s.io/e2e-test-images/busybox:1.37.0-2
        command: [/bin/sh, -c, "true"]
        securityContext: &restricted {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      containers:
      - {name: idle, image: "registry.k8s.io/pause:3.10.2", securityContext: *restricted}
---
# Workspaces must not reach each other.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: workspaces}
spec:
  podSelector: {matchExpressions: [{key: workspace, operator: Exists}]}
  policyTypes: [Ingress]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: mcp}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: mcp}
rules:
- {apiGroups: [""], resources: [pods], verbs: [get, list, watch, delete]}
- {apiGroups: [""], resources: [pods/dynamic], verbs: [patch]}
- {apiGroups: [""], resources: [pods/attach], verbs: [get, create]} # A WebSocket needs get.
- {apiGroups: [""], resources: [pods/log], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: mcp}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: mcp}
subjects: [{kind: ServiceAccount, name: mcp}]
