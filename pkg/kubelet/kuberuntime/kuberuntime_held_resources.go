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

package kuberuntime

import (
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// In a dynamic pod, the actuated state has an entry for exactly the containers that hold resources.
// Each sync updates the entries. They are checkpointed, and no value comes from the API status.

// GetHeldResources implements kubecontainer.DynamicRuntime.
func (m *kubeGenericRuntimeManager) GetHeldResources(pod *v1.Pod) v1.PodSpec {
	info, _ := m.actuatedState.GetPodResourceInfo(pod.UID)
	held := v1.PodSpec{Resources: info.PodLevelResources}
	for _, name := range slices.Sorted(maps.Keys(info.ContainerResources)) {
		resources := info.ContainerResources[name]
		// The allocation covers init containers other than sidecars.
		if init := podcontainers.Find(pod.Spec.InitContainers, name); init != nil && !podutil.IsRestartableInitContainer(init) {
			continue
		}
		// An ephemeral container has no resources. If the entry has any, it belongs to a removed
		// container with the same name.
		isEphemeral := slices.ContainsFunc(pod.Spec.EphemeralContainers, func(c v1.EphemeralContainer) bool { return c.Name == name })
		if isEphemeral && valuesOf(&resources) == (resourceValues{}) {
			continue
		}
		held.Containers = append(held.Containers, v1.Container{Name: name, Resources: resources})
	}
	return held
}

// updateHeldResources updates the actuated state of a dynamic pod. reported is its last status.
func (m *kubeGenericRuntimeManager) updateHeldResources(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, reported *v1.PodStatus) {
	m.InitializeActuatedPod(logger, pod)
	info, _ := m.actuatedState.GetPodResourceInfo(pod.UID)
	actuated := info.ContainerResources
	held := map[string]v1.ResourceRequirements{}

	for c, kind := range podutil.ContainerIter(&pod.Spec, podutil.InitContainers|podutil.Containers) {
		status := podStatus.FindContainerStatusByName(c.Name)
		resources, isActuated := actuated[c.Name]
		switch {
		case isActuated && status != nil && podStatus.MayBeRunning(status):
			held[c.Name] = resources
		case !isResizableContainer(c, kind) || !awaitsRestart(logger, pod, podStatus, reported, c):
			// The container has not started yet, or has completed.
		case isActuated:
			// A restart never waits, so the container holds its resources in between.
			held[c.Name] = withoutIncreases(effectiveResources(pod, c), &resources)
		case status == nil && isIdle(podStatus):
			// RestartAllContainers also reruns the completed containers, which have released their
			// resources. Right after the reset, the whole allocation is available.
			held[c.Name] = *effectiveResources(pod, c)
		}
	}
	for _, status := range podStatus.TerminatingStatuses() {
		held[status.Name] = actuated[status.Name]
	}
	for _, op := range podStatus.Operations.InProgress() {
		// The start writes the same value, so it does not matter which write comes first.
		if op.Value.Resources != nil && !op.WillNotCommit() {
			held[op.Value.Name] = *op.Value.Resources
		}
	}
	if apiequality.Semantic.DeepEqual(actuated, held) {
		return
	}

	released := sets.KeySet(actuated).Difference(sets.KeySet(held))
	if released.Len() > 0 {
		logger.V(4).Info("Releasing the resources of containers that do not run", "pod", klog.KObj(pod), "containerNames", sets.List(released))
	}
	for _, status := range podStatus.RemovedContainerStatuses {
		if !released.Has(status.Name) {
			continue
		}
		if err := m.internalLifecycle.PostStopContainer(logger, status.ID.ID); err != nil {
			logger.Error(err, "Internal container post-stop lifecycle hook failed for removed container", "pod", klog.KObj(pod), "containerName", status.Name)
		}
	}
	info.ContainerResources = held
	if err := m.actuatedState.SetPodResourceInfo(logger, pod.UID, info); err != nil {
		logger.Error(err, "Failed to checkpoint the actuated resources", "pod", klog.KObj(pod))
	}
}

// awaitsRestart returns true if a regular container or sidecar that is not running has had an
// attempt, and will have another one.
func awaitsRestart(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, reported *v1.PodStatus, c *v1.Container) bool {
	if podStatus.FindContainerStatusByName(c.Name) != nil {
		return !isCompleted(logger, pod, podStatus, c)
	}
	return hasLostAttempts(podStatus, reported, c.Name)
}

// hasLostAttempts returns true if a regular container or sidecar has had an attempt, but has no
// runtime container. RestartAllContainers deletes all of them, a new sandbox those of sidecars, and
// garbage collection or an administrator any exited one.
func hasLostAttempts(podStatus *kubecontainer.PodStatus, reported *v1.PodStatus, name string) bool {
	if podStatus.FindContainerStatusByName(name) != nil {
		return false
	}
	// The reported status can be that of a removed container with the same name.
	last := podStatus.Operations.Get(name)
	if podStatus.HasRemovedContainer(name) || (last != nil && last.Value.Generation != podStatus.AddedContainers[name]) {
		return false
	}
	s, ok := podutil.GetContainerStatus(reported.ContainerStatuses, name)
	if !ok {
		s, _ = podutil.GetContainerStatus(reported.InitContainerStatuses, name)
	}
	return s.ContainerID != "" || s.RestartCount > 0 || s.LastTerminationState.Terminated != nil
}

// isIdle returns true if no container of the pod may be running or has an operation in progress.
func isIdle(podStatus *kubecontainer.PodStatus) bool {
	statuses := slices.Concat(podStatus.ContainerStatuses, podStatus.RemovedContainerStatuses)
	return !slices.ContainsFunc(statuses, podStatus.MayBeRunning) && len(podStatus.Operations.InProgress()) == 0
}

// isCompleted returns true if the regular container or sidecar has exited and will not restart.
func isCompleted(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, c *v1.Container) bool {
	status := podStatus.FindContainerStatusByName(c.Name)
	if status == nil || status.State != kubecontainer.ContainerStateExited {
		return false
	}
	// A sidecar restarts regardless of the pod's restart policy.
	if podutil.IsRestartableInitContainer(c) {
		return false
	}
	return !kubecontainer.ShouldContainerBeRestarted(logger, c, pod, podStatus)
}

// differsFromAllocation returns true if a container of a dynamic pod runs or is starting, and has
// yet to be resized.
func (m *kubeGenericRuntimeManager) differsFromAllocation(pod *v1.Pod, podStatus *kubecontainer.PodStatus) bool {
	if podStatus == nil || !podStatus.Dynamic {
		return false
	}
	for _, held := range m.GetHeldResources(pod).Containers {
		// As in any pod, a container that waits for its restart does not need to be resized.
		status := podStatus.FindContainerStatusByName(held.Name)
		mayBeRunning := status != nil && podStatus.MayBeRunning(status)
		if !mayBeRunning && !podStatus.HasOperation(held.Name) {
			continue
		}
		if c := kubecontainer.GetContainerSpec(pod, held.Name); c != nil && valuesOf(&held.Resources) != valuesOf(effectiveResources(pod, c)) {
			return true
		}
	}
	return false
}
