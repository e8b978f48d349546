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

package kubelet

import (
	"context"
	"slices"
	"sort"

	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
)

// addDynamicContainerStatuses adds the statuses of the containers that are not in the allocated
// spec: removed containers and unallocated containers. These containers are never ready. See
// KEP-5972, "Container Status".
func (kl *Kubelet) addDynamicContainerStatuses(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, oldPodStatus, s *v1.PodStatus) {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return
	}
	removed := withCanceledStarts(pod, podStatus, kl.removedContainerStatuses(ctx, pod, podStatus, oldPodStatus))
	if len(removed) > 0 && utilfeature.DefaultFeatureGate.Enabled(features.ResourceHealthStatus) {
		kl.containerManager.UpdateAllocatedResourcesStatus(klog.FromContext(ctx), pod, &v1.PodStatus{ContainerStatuses: removed})
	}
	// A container that reuses the name of a terminating container starts only after that container
	// exits. Until then, report the terminating container under that name.
	s.ContainerStatuses = append(slices.DeleteFunc(s.ContainerStatuses, func(allocated v1.ContainerStatus) bool {
		_, ok := podutil.GetContainerStatus(removed, allocated.Name)
		return ok
	}), removed...)

	if desired, ok := kl.podManager.GetPodByUID(pod.UID); ok {
		for i := range desired.Spec.Containers {
			c := &desired.Spec.Containers[i]
			if _, ok := podutil.GetContainerStatus(s.ContainerStatuses, c.Name); !ok {
				s.ContainerStatuses = append(s.ContainerStatuses, v1.ContainerStatus{
					Name:    c.Name,
					Image:   c.Image,
					State:   v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: v1.ContainerReasonUnallocated}},
					Started: new(false),
				})
			}
		}
	}
	sort.Sort(kubetypes.SortedContainerStatuses(s.ContainerStatuses))
}

// removedContainerStatuses returns the API statuses of the terminating, retained and discarded
// containers.
func (kl *Kubelet) removedContainerStatuses(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, oldPodStatus *v1.PodStatus) []v1.ContainerStatus {
	removed := slices.Concat(podStatus.TerminatingStatuses(), podStatus.RetainedStatuses(pod), podStatus.DiscardedStatuses(pod))
	if len(removed) == 0 {
		return nil
	}
	// The conversion looks up containers by name, so a minimal spec is enough.
	var specs []v1.Container
	for _, s := range removed {
		specs = append(specs, v1.Container{Name: s.Name, Image: s.Image})
	}
	statuses := kl.convertToAPIContainerStatuses(ctx, pod, &kubecontainer.PodStatus{ContainerStatuses: removed}, oldPodStatus.ContainerStatuses, specs, nil, false, false, false)
	// Removed containers share a budget of their own for termination messages.
	maxMessageLength := kubecontainer.MaxPodTerminationMessageLogLength / min(len(statuses), podcontainers.MaxRemovedContainerStatuses)
	for i := range statuses {
		s := &statuses[i]
		old, _ := podutil.GetContainerStatus(oldPodStatus.ContainerStatuses, s.Name)
		s.Started = new(s.State.Running != nil && old.Started != nil && *old.Started)
		// Volume mounts and claims can be large, and no longer count toward the size limit of the spec.
		s.Ready = false
		s.Resources = nil
		s.AllocatedResources = nil
		s.VolumeMounts = nil
		if terminated := s.State.Terminated; terminated != nil {
			terminated.Message = terminated.Message[:min(len(terminated.Message), maxMessageLength)]
			continue
		}
		if old.ContainerID == s.ContainerID && (&v1.ContainerStatus{VolumeMounts: old.VolumeMounts}).Size() <= maxWaitingMessageLength {
			// The container has no waiting message, so its mounts can use that part of its size budget.
			s.VolumeMounts = old.VolumeMounts
		}
		// A terminating container holds its resources until it exits.
		if held := podcontainers.Find(kl.dynamicRuntime.GetHeldResources(pod).Containers, s.Name); held != nil {
			s.Resources = withoutClaims(&held.Resources)
			s.AllocatedResources = held.Resources.Requests
		} else if old.Resources != nil && old.ContainerID == s.ContainerID {
			s.Resources = withoutClaims(old.Resources)
			s.AllocatedResources = old.AllocatedResources
		}
	}
	return statuses
}

// withCanceledStarts adds the removed containers that are about to run, because their start was
// canceled too late. Their names and resources are still in use.
func withCanceledStarts(pod *v1.Pod, podStatus *kubecontainer.PodStatus, removed []v1.ContainerStatus) []v1.ContainerStatus {
	for _, op := range podStatus.Operations.InProgress() {
		start := op.Value
		if start.Resources == nil || op.WillNotCommit() || kubecontainer.GetContainerSpec(pod, start.Name) != nil {
			continue
		}
		if s, _ := podutil.GetContainerStatus(removed, start.Name); s.State.Running != nil {
			continue
		}
		removed = append(slices.DeleteFunc(removed, func(s v1.ContainerStatus) bool { return s.Name == start.Name }), v1.ContainerStatus{
			Name:               start.Name,
			Image:              start.Container.Image,
			State:              v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: ContainerCreating}},
			Started:            new(false),
			Resources:          withoutClaims(start.Resources),
			AllocatedResources: start.Resources.Requests,
		})
	}
	return removed
}

func withoutClaims(resources *v1.ResourceRequirements) *v1.ResourceRequirements {
	return &v1.ResourceRequirements{Requests: resources.Requests, Limits: resources.Limits}
}
