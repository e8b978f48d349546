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
	"cmp"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/utils/ptr"
)

// A container starts or grows only if the pod's total then fits its allocation. A pod therefore
// never holds more than the larger of its old and new allocations, as during a resize.

// maxNamedContainers limits the length of the WaitingForResources message.
const maxNamedContainers = 3

// fitToAllocation decides which containers can get their allocated resources now. It returns the
// pod without the upward resizes that must wait, and sets PostponedResizes and ResourceWaits.
func (m *kubeGenericRuntimeManager) fitToAllocation(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus) (fitted *v1.Pod) {
	actuated := m.GetHeldResources(pod)
	held := actuated.Containers
	var total, allocation resourceValues
	for i := range held {
		total = total.plus(valuesOf(&held[i].Resources))
	}
	for c, kind := range podutil.ContainerIter(&pod.Spec, podutil.InitContainers|podutil.Containers) {
		if isResizableContainer(c, kind) {
			// The held resources also include the limits that a container inherits from its pod.
			allocation = allocation.plus(valuesOf(effectiveResources(pod, c)))
		}
	}
	// A pod-level value covers the containers only once it is actuated. Until then, admission and the
	// status add up the containers, so each overlapping replacement would reserve more of the node.
	podLevel := valuesOf(pod.Spec.Resources).atMost(valuesOf(actuated.Resources))

	fitted = pod
	podStatus.ResourceWaits = map[string]string{}
	podStatus.PostponedResizes = sets.New[string]()
	cgroupFailed := m.podCgroupWriteFailed(pod)
	for _, c := range containersToFit(logger, pod, podStatus, held) {
		current := podcontainers.Find(held, c.Name)
		isFirstStart := current == nil
		var currentValues resourceValues
		if !isFirstStart {
			currentValues = valuesOf(&current.Resources)
		}
		desiredValues := valuesOf(&c.Resources)
		increase := desiredValues.increaseOver(currentValues, podLevel)
		field, isInsufficient := firstInsufficientField(total, increase, allocation)
		if !isInsufficient || isOvertaken(podStatus, c) {
			total = total.plus(increase)
		}

		grows := isFirstStart || desiredValues.exceeds(currentValues)
		needsPodCgroup := cgroupFailed && grows
		if !isInsufficient && !needsPodCgroup {
			continue
		}
		describe := func() string {
			if isInsufficient {
				return describeWait(pod, podStatus, held, field)
			}
			return "Waiting for the pod cgroup to be updated"
		}
		if isFirstStart {
			podStatus.ResourceWaits[c.Name] = describe()
			continue
		}
		if loggerV := logger.V(4); loggerV.Enabled() {
			loggerV.Info("Postponing the increase of container resources", "pod", klog.KObj(pod), "containerName", c.Name, "reason", describe())
		}
		podStatus.PostponedResizes.Insert(c.Name)
		// The container keeps running, and any decreases apply now.
		if fitted == pod {
			fitted = pod.DeepCopy()
		}
		kubecontainer.GetContainerSpec(fitted, c.Name).Resources = withoutIncreases(&c.Resources, &current.Resources)
	}
	return fitted
}

// containersToFit returns the sidecars and regular containers that need their allocated resources,
// in the order in which they get them: those that already hold resources, then first starts from
// the oldest addition to the newest, and then retries of failed starts.
func containersToFit(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, held []v1.Container) []*v1.Container {
	var resizes, starts, retries []*v1.Container
	for c, kind := range podutil.ContainerIter(&pod.Spec, podutil.InitContainers|podutil.Containers) {
		switch {
		case !isResizableContainer(c, kind):
			// The allocation covers init containers other than sidecars.
		case podStatus.HasRemovedContainer(c.Name):
			// The container cannot start until the removed container with its name is deleted.
		case isCompleted(logger, pod, podStatus, c):
			// The container needs no resources anymore.
		case podcontainers.Find(held, c.Name) != nil:
			resizes = append(resizes, c)
		case hasFailedToStart(podStatus, c):
			// The container may be in backoff, so it must not make the others wait.
			retries = append(retries, c)
		default:
			starts = append(starts, c)
		}
	}
	slices.SortStableFunc(starts, func(a, b *v1.Container) int {
		return cmp.Compare(podStatus.AddedContainers[a.Name], podStatus.AddedContainers[b.Name])
	})
	return slices.Concat(resizes, starts, retries)
}

// firstInsufficientField returns the index of the first of the resourceFields in which the increase
// takes the total above the allocation.
func firstInsufficientField(total, increase, allocation resourceValues) (field int, found bool) {
	for i := range increase {
		if increase[i] > 0 && total[i]+increase[i] > allocation[i] {
			return i, true
		}
	}
	return 0, false
}

// hasFailedToStart returns true if the container's last start has failed.
func hasFailedToStart(podStatus *kubecontainer.PodStatus, c *v1.Container) bool {
	last := podStatus.Operations.Get(c.Name)
	if last == nil || last.Value.Action != kubecontainer.StartContainer {
		return false
	}
	// The start can be that of a removed container with the same name.
	if last.Value.Generation != podStatus.AddedContainers[c.Name] {
		return false
	}
	// A start in progress has no result yet, and the error of a canceled start is not a failure.
	if last.InProgress() || last.IsCanceled() {
		return false
	}
	return last.Value.Result.Error != nil
}

// isOvertaken returns true if a container that was added after c is already terminating. If c must
// wait, its resources are then reserved. Otherwise, a stream of short-lived containers could use
// them forever.
func isOvertaken(podStatus *kubecontainer.PodStatus, c *v1.Container) bool {
	return slices.ContainsFunc(podStatus.TerminatingStatuses(), func(s *kubecontainer.Status) bool {
		return ptr.Deref(s.Generation, 0) > podStatus.AddedContainers[c.Name]
	})
}

// describeWait names the containers that hold more of the resourceFields[field] than is allocated.
func describeWait(pod *v1.Pod, podStatus *kubecontainer.PodStatus, held []v1.Container, field int) string {
	var removed, resizing []string
	for i := range held {
		name := held[i].Name
		value := valuesOf(&held[i].Resources)[field]
		if allocated := kubecontainer.GetContainerSpec(pod, name); allocated == nil || podStatus.HasRemovedContainer(name) {
			if value > 0 {
				removed = append(removed, fmt.Sprintf("%q", name))
			}
		} else if value > valuesOf(&allocated.Resources)[field] {
			resizing = append(resizing, fmt.Sprintf("%q", name))
		}
	}
	event := "removed containers to terminate"
	names := removed
	if len(removed) == 0 {
		event = "containers to be resized"
		names = resizing
	}
	if more := len(names) - maxNamedContainers; more > 0 {
		names = append(names[:maxNamedContainers], fmt.Sprintf("%d more", more))
	}
	message := fmt.Sprintf("Insufficient %s: waiting for %s", resourceFields[field].name, event)
	if len(names) == 0 {
		return message
	}
	return message + ": " + strings.Join(names, ", ")
}
