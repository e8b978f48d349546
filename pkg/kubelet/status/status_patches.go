/*
Copyright The Kubernetes Authors.

Licensed under the Apache License, Version 2.0 (the "License");
you may not use this file except in compliance with the License.
You may obtain a copy of the License at

    http://www.apache.org/licenses/LICENSE-2.0

Unless required by applicable law or agreed to in writing, software
distributed under the License is distributed on an "AS IS" BASIS,
WITHOUT WARRANTIES OR CONDITIONS OF ANY KIND, either express or implied.
See the License for the specific language governing permissions and
limitations under the License.
*/

package status

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	statusutil "k8s.io/kubernetes/pkg/util/pod"
)

// PodReasonContainersNeverRan is the reason of a pod that failed because it completed before an
// added container started.
const PodReasonContainersNeverRan = "ContainersNeverRan"

// FailIfContainersNeverRan changes the phase in status from Succeeded to Failed if a regular
// container of the desired pod never ran, unless the API server already has the phase Succeeded. It
// returns true if it changed the phase.
func FailIfContainersNeverRan(desired *v1.Pod, status *v1.PodStatus) bool {
	if status.Phase != v1.PodSucceeded {
		return false
	}
	// A terminal phase cannot change after the API server has stored it.
	if desired.Status.Phase == v1.PodSucceeded {
		return false
	}
	return ReportContainersNeverRan(desired, status)
}

// ReportContainersNeverRan sets the phase Failed, a reason and a message in status if a regular
// container of the desired pod never ran. It returns true in that case.
func ReportContainersNeverRan(desired *v1.Pod, status *v1.PodStatus) bool {
	// A temporary container that never ran does not fail the pod.
	desired = podcontainers.WithoutTemporary(desired)
	var names []string
	for i := range desired.Spec.Containers {
		name := desired.Spec.Containers[i].Name
		if s, _ := podutil.GetContainerStatus(status.ContainerStatuses, name); s.ContainerID == "" && s.LastTerminationState.Terminated == nil {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return false
	}
	status.Phase = v1.PodFailed
	status.Reason = PodReasonContainersNeverRan
	status.Message = "All other containers exited before the kubelet could start these added containers: " + strings.Join(names, ", ")
	return true
}

// patchPodStatus is statusutil.PatchPodStatus for a pod whose containers can change. pod must be
// the current version from the API server.
func (m *manager) patchPodStatus(ctx context.Context, client clientset.Interface, pod *v1.Pod, status v1.PodStatus) (*v1.Pod, []byte, bool, error) {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return statusutil.PatchPodStatus(ctx, client, pod.Namespace, pod.Name, pod.UID, pod.Status, status)
	}
	logger := klog.FromContext(ctx)
	status.ContainerStatuses = m.withOriginalContainersFirst(pod, status.ContainerStatuses)
	if FailIfContainersNeverRan(pod, &status) {
		logger.V(4).Info("Reporting the pod as failed, because added containers never ran", "pod", klog.KObj(pod), "message", status.Message)
		m.failCachedStatus(pod)
	}
	// The API server accepts additions until it has stored a terminal phase or a deletion.
	acceptsAdditions := !podutil.IsPodTerminal(pod) && pod.DeletionTimestamp == nil
	if status.Phase == v1.PodSucceeded && acceptsAdditions {
		return patchSucceeded(ctx, client, pod, status)
	}
	newPod, patchBytes, unchanged, err := patchAtVersion(ctx, client, pod, status, "")
	if !apierrors.IsInvalid(err) {
		return newPod, patchBytes, unchanged, err
	}

	// A container can restart while its removal is deferred. A Kubernetes 1.38 API server rejects that
	// transition, but accepts it in two steps.
	intermediate := status
	intermediate.ContainerStatuses = slices.DeleteFunc(slices.Clone(status.ContainerStatuses), func(s v1.ContainerStatus) bool {
		old := podcontainers.FindStatus(pod, s.Name)
		hasRestarted := old != nil && old.State.Terminated != nil && s.State.Terminated == nil
		isRemoved := podcontainers.Find(pod.Spec.Containers, s.Name) == nil
		return hasRestarted && isRemoved
	})
	if len(intermediate.ContainerStatuses) == len(status.ContainerStatuses) {
		return nil, nil, false, err
	}
	logger.V(4).Info("API server rejected the restart of a removed container, retrying the status update in two steps", "pod", klog.KObj(pod))
	newPod, _, _, err = patchAtVersion(ctx, client, pod, intermediate, "")
	if err != nil {
		return nil, nil, false, err
	}
	return patchAtVersion(ctx, client, newPod, status, "")
}

// patchSucceeded stores a status with the phase Succeeded. If the pod's spec has changed, it
// returns an error and leaves the phase unchanged.
func patchSucceeded(ctx context.Context, client clientset.Interface, pod *v1.Pod, status v1.PodStatus) (*v1.Pod, []byte, bool, error) {
	newPod, patch, unchanged, err := patchAtVersion(ctx, client, pod, status, pod.ResourceVersion)
	if !apierrors.IsConflict(err) {
		return newPod, patch, unchanged, err
	}

	// Other clients can write so often that every attempt conflicts. Only a JSON patch can have the
	// generation as its precondition, but it cannot merge conditions, so it sets only the phase.
	status.Phase = pod.Status.Phase
	if _, _, _, err := patchAtVersion(ctx, client, pod, status, ""); err != nil {
		return nil, nil, false, err
	}
	patch, err = json.Marshal([]map[string]any{
		{"op": "test", "path": "/metadata/uid", "value": pod.UID},
		{"op": "test", "path": "/metadata/generation", "value": pod.Generation},
		{"op": "replace", "path": "/status/phase", "value": v1.PodSucceeded},
	})
	if err != nil {
		return nil, nil, false, err
	}
	newPod, err = client.CoreV1().Pods(pod.Namespace).Patch(ctx, pod.Name, types.JSONPatchType, patch, metav1.PatchOptions{}, "status")
	if err != nil {
		return nil, nil, false, fmt.Errorf("failed to set the phase Succeeded for generation %d of pod %q/%q: %w", pod.Generation, pod.Namespace, pod.Name, err)
	}
	return newPod, patch, false, nil
}

func (m *manager) failCachedStatus(pod *v1.Pod) {
	m.podStatusesLock.Lock()
	defer m.podStatusesLock.Unlock()
	cached, ok := m.podStatuses[pod.UID]
	if !ok {
		return
	}
	if FailIfContainersNeverRan(pod, &cached.status) {
		m.podStatuses[pod.UID] = cached
	}
}

// patchAtVersion replaces the pod's status. If resourceVersion is set, it is a precondition.
func patchAtVersion(ctx context.Context, client clientset.Interface, pod *v1.Pod, status v1.PodStatus, resourceVersion string) (*v1.Pod, []byte, bool, error) {
	return statusutil.PatchPodStatusAtVersion(ctx, client, pod.Namespace, pod.Name, pod.UID, resourceVersion, pod.Status, status)
}
