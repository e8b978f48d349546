# Policies for clusters with Kueue. See ../compatibility.md#kueue.
#
# The first policy denies the updates after which Kueue deletes the Pod.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: kueue-single-pods
spec:
  failurePolicy: Fail
  matchConstraints:
    objectSelector:
      matchLabels:
        kueue.x-k8s.io/managed: "true"
    resourceRules:
      - apiGroups:   [""]
        apiVersions: ["v1"]
        operations:  ["UPDATE"]
        resources:   ["pods/dynamic"]
  validations:
    - expression: >-
        oldObject.metadata.?labels[?'kueue.x-k8s.io/pod-group-name'].orValue('') != '' ||
        oldObject.metadata.?annotations[?'kueue.x-k8s.io/pod-group-name'].orValue('') != '' ||
        object.spec.containers == oldObject.spec.containers &&
        object.spec.?initContainers == oldObject.spec.?initContainers
      message: >-
        Kueue would delete the pod after a change to its containers; use a Job, a StatefulSet or a
        pod group instead of a single pod or a Deployment
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: kueue-single-pods
spec:
  policyName: kueue-single-pods
  validationActions: ["Deny"]
---
# Kueue charges a workload once, when it admits the workload. The second policy keeps the requests
# of each Pod within that charge.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: kueue-quota
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups:   [""]
        apiVersions: ["v1"]
        operations:  ["UPDATE"]
        resources:   ["pods/dynamic"]
  matchConditions:
    # Kueue labels each Pod of an admitted workload. An annotation can put any Pod into a group.
    - name: queued
      expression: >-
        [oldObject, object].exists(pod,
          pod.metadata.?labels.orValue({}).exists(key, key.startsWith('kueue.x-k8s.io/')) ||
          pod.metadata.?annotations.orValue({}).exists(key, key.startsWith('kueue.x-k8s.io/')))
  variables:
    # Each variable is a list of the old and the new value.
    - name: annotations
      expression: >-
        [oldObject, object].map(pod, pod.metadata.?annotations.orValue({}).transformMap(
          key, value, key.startsWith('kueue.x-k8s.io/'), value))
    - name: podRequests
      expression: "[oldObject, object].map(pod, pod.spec.?resources.?requests.orValue({}))"
    - name: initRequests
      expression: >-
        [oldObject, object].map(pod, pod.spec.?initContainers.orValue([]).map(c, c.?resources.?requests.orValue({})))
    - name: totals
      expression: >-
        [oldObject, object].map(pod, ['cpu', 'memory'].transformMapEntry(i, name, {name: pod.spec.containers.map(
          c, quantity(c.?resources.?requests[?name].orValue('0')).asApproximateFloat()).sum()}))
  validations:
    # Only a scheduling gate keeps a Pod that waits for quota from running.
    - expression: oldObject.spec.?schedulingGates.orValue([]).size() == 0
      message: the queued pod has scheduling gates; wait until Kueue has admitted it
      reason: Forbidden
    # Otherwise, a user could hide the Pod from both policies, or detach it from its controller,
    # which would then create another Pod within the same charge.
    - expression: >-
        object.metadata.?labels == oldObject.metadata.?labels &&
        object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
        object.metadata.?finalizers == oldObject.metadata.?finalizers &&
        variables.annotations[1] == variables.annotations[0]
      message: >-
        the labels, owner references, finalizers and Kueue annotations of a queued pod cannot be
        changed through pods/dynamic
      reason: Forbidden
    # A pod-level request limits the sum of the containers' requests. The margin is less than the
    # smallest request, and covers the rounding of the sums.
    - expression: >-
        variables.podRequests[1] == variables.podRequests[0] &&
        variables.initRequests[1] == variables.initRequests[0] &&
        ['cpu', 'memory'].all(name, name in variables.podRequests[0] ||
          variables.totals[1][name] <= variables.totals[0][name] + 0.0005)
      message: >-
        Kueue has admitted the pod, so its requests cannot increase; set the added containers'
        requests to 0, or reserve capacity with spec.resources.requests in the pod template
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: kueue-quota
spec:
  policyName: kueue-quota
  validationActions: ["Deny"]
