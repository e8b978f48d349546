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
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

const (
	// statusDebounceDelay is how long a status waits if it only reports that added containers are
	// being created, or that removed containers are terminating or being discarded. Even on a busy
	// node, most of these operations complete within that time. One request then reports both steps,
	// and does not compete with the runtime for the CPU.
	statusDebounceDelay = time.Second
	// notReadyDebounceDelay applies instead if a removal makes the pod not ready, because Services
	// send traffic to the pod until the API server has that status.
	notReadyDebounceDelay = 250 * time.Millisecond
)

// statusDebounce describes a series of statuses that can wait. The zero value delays nothing.
type statusDebounce struct {
	// after is the version of the status before the series.
	after    uint64
	deadline time.Time
	// wasReady is true if the pod was ready before the series or during it.
	wasReady bool
	// hasRemoval is true if the series reports a change to a removed container.
	hasRemoval bool
}

// delays returns true until the deadline, unless an earlier status still has to be sent.
func (d statusDebounce) delays(sentVersion uint64) bool {
	return sentVersion >= d.after && time.Now().Before(d.deadline)
}

// debounce sets next.debounce if the status can wait, and schedules a sync for its deadline.
func (m *manager) debounce(logger klog.Logger, pod *v1.Pod, previous, next *versionedPodStatus) {
	if !kubecontainer.AllocatesPodSpec(pod) || !isTransient(pod, &previous.status, &next.status) {
		return
	}
	now := time.Now()
	series := previous.debounce
	if !now.Before(series.deadline) {
		series = statusDebounce{after: previous.version}
	}
	series.wasReady = series.wasReady || podutil.IsPodReadyConditionTrue(previous.status)
	series.hasRemoval = series.hasRemoval || slices.ContainsFunc(next.status.ContainerStatuses, func(s v1.ContainerStatus) bool {
		return isBeingRemoved(pod, &previous.status, s)
	})

	delay := statusDebounceDelay
	if series.hasRemoval && series.wasReady && !podutil.IsPodReadyConditionTrue(next.status) {
		delay = notReadyDebounceDelay
	}
	// The deadline is never extended, so that frequent updates cannot delay the status forever.
	if deadline := now.Add(delay); series.deadline.IsZero() || deadline.Before(series.deadline) {
		logger.V(4).Info("Delaying a status update that only reports starting or terminating containers", "pod", klog.KObj(pod), "delay", delay)
		series.deadline = deadline
		time.AfterFunc(delay, m.requestSync)
	}
	next.debounce = series
}

// isTransient returns true if the start of an added container, or the stop or the deletion of a
// removed one, has just begun, and no other container has changed. pod has the allocated spec.
func isTransient(pod *v1.Pod, previous, next *v1.PodStatus) bool {
	hasBegun := func(s v1.ContainerStatus) bool {
		return isBeingAdded(pod, previous, s) || isBeingRemoved(pod, previous, s)
	}
	hasChanged := func(s v1.ContainerStatus) bool {
		old, _ := podutil.GetContainerStatus(previous.ContainerStatuses, s.Name)
		return !hasBegun(s) && !apiequality.Semantic.DeepEqual(s, old)
	}
	isGone := func(old v1.ContainerStatus) bool {
		_, exists := podutil.GetContainerStatus(next.ContainerStatuses, old.Name)
		return !exists
	}

	// Other components wait for the status of a pod that is starting, completing or being deleted.
	staysRunning := previous.Phase == v1.PodRunning && next.Phase == v1.PodRunning
	if !staysRunning || pod.DeletionTimestamp != nil {
		return false
	}
	if !slices.ContainsFunc(next.ContainerStatuses, hasBegun) {
		return false
	}
	// A change to any other container must be reported at once.
	if slices.ContainsFunc(next.ContainerStatuses, hasChanged) || slices.ContainsFunc(previous.ContainerStatuses, isGone) {
		return false
	}
	return apiequality.Semantic.DeepEqual(next.InitContainerStatuses, previous.InitContainerStatuses) &&
		apiequality.Semantic.DeepEqual(next.EphemeralContainerStatuses, previous.EphemeralContainerStatuses)
}

// isBeingAdded returns true if s is the first status of a container that is being created.
func isBeingAdded(pod *v1.Pod, previous *v1.PodStatus, s v1.ContainerStatus) bool {
	if s.State.Waiting == nil || s.State.Waiting.Reason != "ContainerCreating" {
		return false
	}
	_, existed := podutil.GetContainerStatus(previous.ContainerStatuses, s.Name)
	return !existed && podcontainers.Find(pod.Spec.Containers, s.Name) != nil
}

// isBeingRemoved returns true if s is a changed status of a removed container that is still
// running, or that has terminated and is about to be discarded.
func isBeingRemoved(pod *v1.Pod, previous *v1.PodStatus, s v1.ContainerStatus) bool {
	if podcontainers.Find(pod.Spec.Containers, s.Name) != nil {
		return false
	}
	old, _ := podutil.GetContainerStatus(previous.ContainerStatuses, s.Name)
	isStopping := s.State.Running != nil && old.State.Running != nil
	isDiscarded := s.State.Terminated != nil && podcontainers.IsDiscarded(pod.Annotations, s.Name)
	return (isStopping || isDiscarded) && !apiequality.Semantic.DeepEqual(s, old)
}
