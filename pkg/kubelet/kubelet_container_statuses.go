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
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	runtimeutil "k8s.io/kubernetes/pkg/kubelet/kuberuntime/util"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
)

// carryOverStatus returns the previous pod status as input for generating the next one. It drops
// the statuses of removed containers, so that a new container with the same name does not inherit
// their state. It also resets the pod's resources to the current allocation, because values that
// the pod cgroup does not report are copied from the previous status.
func carryOverStatus(pod *v1.Pod, podStatus *kubecontainer.PodStatus, previous v1.PodStatus) v1.PodStatus {
	if previous.Resources != nil && kubecontainer.AllocatesPodSpec(pod) {
		previous.Resources = getEffectiveAllocatedResources(pod)
	}
	removedIDs := sets.New[string]()
	for _, status := range podStatus.Containers.In(kubecontainer.ContainerRemoving, kubecontainer.ContainerRemoved, kubecontainer.ContainerSuperseded, kubecontainer.ContainerExpired).Statuses() {
		removedIDs.Insert(status.ID.String())
	}
	previous.ContainerStatuses = slices.DeleteFunc(slices.Clone(previous.ContainerStatuses), func(status v1.ContainerStatus) bool {
		return removedIDs.Has(status.ContainerID)
	})
	return previous
}

// addDynamicContainerStatuses adds statuses to s for the containers that are not in the allocated
// spec: removed containers and unallocated containers. These containers are never ready. See
// KEP-5972, "Container Status".
func (kl *Kubelet) addDynamicContainerStatuses(ctx context.Context, allocatedPod *v1.Pod, podStatus *kubecontainer.PodStatus, oldPodStatus, s *v1.PodStatus) {
	if !kubecontainer.AllocatesPodSpec(allocatedPod) {
		return
	}
	kl.allocationManager.ObserveContainers(podStatus)
	kl.populateWaitingStatuses(allocatedPod.UID, podStatus, s.ContainerStatuses)
	for i := range s.ContainerStatuses {
		// A restarting container reports the status of its previous attempt until the new attempt starts.
		// Mark it as not ready during that time.
		if status := &s.ContainerStatuses[i]; isAwaitingStart(podStatus, status.Name) {
			status.Ready = false
		}
	}

	unallocated := podStatus.Containers.In(kubecontainer.ContainerUnallocated)
	reported := podStatus.Containers.In(kubecontainer.ContainerRemoving, kubecontainer.ContainerRemoved).Statuses()
	// Evict the start errors of removed containers, so that they are not reported for the removed
	// container or for a later container with the same name.
	for i := range oldPodStatus.ContainerStatuses {
		if name := oldPodStatus.ContainerStatuses[i].Name; kubecontainer.GetContainerSpec(allocatedPod, name) == nil {
			kl.reasonCache.Remove(allocatedPod.UID, name)
		}
	}
	if len(unallocated) == 0 && len(reported) == 0 {
		return
	}

	// The conversion looks up containers by name, so one minimal spec per name is enough.
	var specs []v1.Container
	for _, status := range reported {
		if !slices.ContainsFunc(specs, func(c v1.Container) bool { return c.Name == status.Name }) {
			specs = append(specs, v1.Container{Name: status.Name, Image: status.Image})
		}
	}
	removedStatus := *podStatus
	removedStatus.ContainerStatuses = reported
	statuses := kl.convertToAPIContainerStatuses(ctx, allocatedPod, &removedStatus, oldPodStatus.ContainerStatuses, specs, nil, false, false, false)
	for i := range statuses {
		started := false
		statuses[i].Started, statuses[i].Ready = &started, false
		statuses[i].Resources, statuses[i].AllocatedResources = nil, nil
		if statuses[i].State.Terminated != nil {
			continue
		}
		// A terminating container holds its resources until it exits.
		if old, ok := podutil.GetContainerStatus(oldPodStatus.ContainerStatuses, statuses[i].Name); ok {
			started = statuses[i].State.Running != nil && old.Started != nil && *old.Started
			statuses[i].Resources, statuses[i].AllocatedResources = old.Resources, old.AllocatedResources
		}
		if statuses[i].Resources == nil {
			// The container was removed before its resources were reported.
			statuses[i].Resources, statuses[i].AllocatedResources = kl.actuatedResources(allocatedPod.UID, statuses[i].Name)
		}
	}
	// A container that reuses the name of a terminating container starts only after that container
	// exits. Until then, report the terminating container under that name.
	s.ContainerStatuses = slices.DeleteFunc(s.ContainerStatuses, func(status v1.ContainerStatus) bool {
		_, removed := podutil.GetContainerStatus(statuses, status.Name)
		return removed
	})

	for _, c := range unallocated {
		if _, removed := podutil.GetContainerStatus(statuses, c.Name); removed {
			continue
		}
		started := false
		statuses = append(statuses, v1.ContainerStatus{
			Name:    c.Name,
			Image:   c.Spec.Image,
			State:   v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: v1.ContainerReasonUnallocated}},
			Started: &started,
		})
	}

	s.ContainerStatuses = append(s.ContainerStatuses, statuses...)
	sort.Sort(kubetypes.SortedContainerStatuses(s.ContainerStatuses))
}

// populateWaitingStatuses sets allocatedResources and any WaitingForResources reason on allocated
// containers that have not started. Their resources must be counted even if a later update is
// infeasible or the container is removed while it starts.
func (kl *Kubelet) populateWaitingStatuses(podUID types.UID, podStatus *kubecontainer.PodStatus, statuses []v1.ContainerStatus) {
	for _, c := range podStatus.Containers.In(kubecontainer.ContainerWaiting, kubecontainer.ContainerToStart, kubecontainer.ContainerStarting) {
		i := slices.IndexFunc(statuses, func(s v1.ContainerStatus) bool { return s.Name == c.Name && s.ContainerID == "" })
		if i < 0 || c.Spec == nil {
			continue
		}
		statuses[i].AllocatedResources = c.Spec.Resources.Requests
		if c.Missing != "" {
			statuses[i].State = v1.ContainerState{Waiting: &v1.ContainerStateWaiting{
				Reason:  kubecontainer.ContainerReasonWaitingForResources,
				Message: kl.describeWait(podUID, podStatus, c.Missing),
			}}
		}
	}
}

// isAwaitingStart returns true if the allocated container is waiting to start, is starting, or has
// exited for a restart.
func isAwaitingStart(podStatus *kubecontainer.PodStatus, name string) bool {
	return slices.ContainsFunc(podStatus.Containers, func(c kubecontainer.PodContainer) bool {
		return c.Name == name && (c.Stage == kubecontainer.ContainerToStart || c.Stage == kubecontainer.ContainerStarting ||
			c.Stage == kubecontainer.ContainerStopping && !c.Status.MayRun())
	})
}

// actuatedResources returns the container's actuated resources and requests, or nil if they are
// unknown.
func (kl *Kubelet) actuatedResources(podUID types.UID, containerName string) (*v1.ResourceRequirements, v1.ResourceList) {
	resources, ok := kl.dynamicRuntime.GetActuatedResources(podUID, containerName)
	if !ok {
		return nil, nil
	}
	return &resources, resources.Requests
}

// dynamicPodPhase adjusts the phase that getPhase computed from the statuses of the allocated
// containers (info). It applies these rules:
//   - A pod that has run does not return to Pending while an added container starts, even if its
//     sandbox dies in the meantime.
//   - A pod does not become terminal until its removed containers have terminated.
//   - A pod fails if a container is waiting to start but can never start.
func (kl *Kubelet) dynamicPodPhase(logger klog.Logger, phase v1.PodPhase, pod *v1.Pod, info []v1.ContainerStatus, podStatus *kubecontainer.PodStatus, oldPodStatus *v1.PodStatus, podIsTerminal bool) v1.PodPhase {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return phase
	}
	switch phase {
	case v1.PodRunning:
		// A container needs a restart, but the runtime manager will not create a new sandbox.
		if !podIsTerminal && !podStatus.IsRemovalInProgress() && !canStartContainers(pod, podStatus, oldPodStatus) &&
			!slices.ContainsFunc(info, func(s v1.ContainerStatus) bool { return s.State.Running != nil }) {
			return v1.PodFailed
		}
	case v1.PodPending:
		// A pod with added containers has run before, even if rerunning init containers has made it
		// Pending.
		if oldPodStatus.Phase != v1.PodRunning && (oldPodStatus.Phase != v1.PodPending || len(kl.GetContainerGenerations(pod.UID)) == 0) {
			return phase
		}
		if podIsTerminal || !canStartContainers(pod, podStatus, oldPodStatus) {
			return v1.PodFailed
		}
		if kubecontainer.HasRun(pod, podStatus) {
			return v1.PodRunning
		}
		// The sandbox was recreated. The pod is Pending only while its init containers rerun.
		info = slices.Clone(info)
		for i := range info {
			if podcontainers.Find(pod.Spec.Containers, info[i].Name) != nil {
				info[i].State = v1.ContainerState{Running: &v1.ContainerStateRunning{}}
			}
		}
		return getPhase(logger, pod, info, false, false)
	case v1.PodSucceeded, v1.PodFailed:
		if !podIsTerminal && podStatus.IsRemovalInProgress() {
			return v1.PodRunning
		}
	}
	return phase
}

// canStartContainers returns false if the pod's sandbox has died and the runtime manager will not
// recreate it. This mirrors the logic in computePodActions.
func canStartContainers(pod *v1.Pod, podStatus *kubecontainer.PodStatus, oldPodStatus *v1.PodStatus) bool {
	if pod.Spec.RestartPolicy != v1.RestartPolicyNever || len(podStatus.ContainerStatuses) == 0 ||
		utilfeature.DefaultFeatureGate.Enabled(features.RestartAllContainersOnContainerExits) && kubecontainer.ShouldAllContainersRestart(pod, podStatus, oldPodStatus) {
		return true
	}
	hasDied, attempt, _, _ := runtimeutil.PodSandboxChanged(pod, podStatus)
	return !hasDied || attempt == 0
}
