# The service account of the broker. See README.md.
apiVersion: v1
kind: ServiceAccount
metadata: {name: container-broker}
automountServiceAccountToken: false
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: container-broker}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [pods/dynamic]}
    - {apiGroups: [""], apiVersions: [v1], operations: [CONNECT], resources: [pods/attach]}
  matchConditions:
  - name: broker
    expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:container-broker$')
  validations:
  # The API server accepts a token for up to ten seconds after its Pod was deleted, so also compare
  # the UID. An attach request has no Pod to compare it with.
  - expression: >-
      request.userInfo.username.split(':')[2] == request.namespace &&
      request.userInfo.?extra[?'authentication.kubernetes.io/pod-name'].orValue([]) == [request.name] &&
      (request.operation == 'CONNECT' ||
        request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue([]) == [oldObject.metadata.uid])
    message: a broker can use only the pod that its token was issued for
    reason: Forbidden
  # Otherwise, a ReplicaSet could adopt the Pod, and delete one of its own.
  - expression: >-
      request.operation == 'CONNECT' ||
      object.metadata.?labels == oldObject.metadata.?labels &&
      object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
    message: a broker cannot change the labels or owner references of its pod
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: container-broker}
spec: {policyName: container-broker, validationActions: [Deny]}
---
# kubectl applies the objects in order. The permissions come last, so that the policy exists first.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: container-broker}
rules:
- {apiGroups: [""], resources: [pods], verbs: [get, watch]}
- {apiGroups: [""], resources: [pods/dynamic], verbs: [patch]}
- {apiGroups: [""], resources: [pods/attach], verbs: [get, create]} # A WebSocket needs get.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: container-broker}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: container-broker}
subjects: [{kind: ServiceAccount, name: container-broker}]
