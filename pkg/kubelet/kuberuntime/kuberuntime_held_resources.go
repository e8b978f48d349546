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
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	kubeutil "k8s.io/kubernetes/pkg/kubelet/util"
	"k8s.io/utils/ptr"
)

// In a dynamic pod, the actuated state has an entry for exactly the containers that hold resources.
// Each sync updates the entries. They are checkpointed, and no value comes from the API status.
//
// A container starts or grows only if the pod's total then fits its allocation. A pod therefore
// never holds more than the larger of its old and new allocations, as during a resize.

// maxNamedContainers limits the length of the WaitingForResources message.
const maxNamedContainers = 3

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
	// The reported status can be that of a removed container with the same name.
	last := podStatus.Operations.Get(c.Name)
	if podStatus.HasRemovedContainer(c.Name) || (last != nil && last.Value.Generation != podStatus.AddedContainers[c.Name]) {
		return false
	}
	// The runtime containers can be gone before the restart: RestartAllContainers deletes all of them,
	// a new sandbox those of sidecars, and garbage collection or an administrator any exited one.
	s, ok := podutil.GetContainerStatus(reported.ContainerStatuses, c.Name)
	if !ok {
		s, _ = podutil.GetContainerStatus(reported.InitContainerStatuses, c.Name)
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

// fitToAllocation decides which containers can get their allocated resources now. It returns the
// pod without the upward resizes that must wait, and the reason for each first start that must
// wait.
func (m *kubeGenericRuntimeManager) fitToAllocation(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus) (fitted *v1.Pod, waits map[string]string) {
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
	waits = map[string]string{}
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
			waits[c.Name] = describe()
			continue
		}
		if loggerV := logger.V(4); loggerV.Enabled() {
			loggerV.Info("Postponing the increase of container resources", "pod", klog.KObj(pod), "containerName", c.Name, "reason", describe())
		}
		// The container keeps running, and any decreases apply now.
		if fitted == pod {
			fitted = pod.DeepCopy()
		}
		kubecontainer.GetContainerSpec(fitted, c.Name).Resources = withoutIncreases(&c.Resources, &current.Resources)
	}
	return fitted, waits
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

// effectiveResources returns the resources that setActuatedContainerResources stores for c. A
// container without a limit has the pod-level limit.
func effectiveResources(pod *v1.Pod, c *v1.Container) *v1.ResourceRequirements {
	resources := c.Resources.DeepCopy()
	if utilfeature.DefaultFeatureGate.Enabled(features.InPlacePodLevelResourcesVerticalScaling) {
		resources.Limits = kubeutil.GetLimits(&kubeutil.ResourceOpts{PodResources: pod.Spec.Resources, ContainerResources: &c.Resources})
	}
	return resources
}

// resourceField is a request or a limit.
type resourceField struct {
	name    v1.ResourceName
	isLimit bool
}

// resourceFields are the fields that must fit the allocation, each on its own.
var resourceFields = [...]resourceField{{v1.ResourceCPU, false}, {v1.ResourceMemory, false}, {v1.ResourceCPU, true}, {v1.ResourceMemory, true}}

func (f resourceField) list(resources *v1.ResourceRequirements) v1.ResourceList {
	if f.isLimit {
		return resources.Limits
	}
	return resources.Requests
}

// resourceValues holds the resourceFields in millicores and bytes. An unset field is zero.
type resourceValues [len(resourceFields)]int64

func valuesOf(resources *v1.ResourceRequirements) (values resourceValues) {
	if resources == nil {
		return values
	}
	for i, field := range resourceFields {
		scale := resource.Scale(0)
		if field.name == v1.ResourceCPU {
			scale = resource.Milli
		}
		quantity := field.list(resources)[field.name]
		values[i] = quantity.ScaledValue(scale)
	}
	return values
}

func (v resourceValues) plus(other resourceValues) resourceValues {
	for i := range v {
		v[i] += other[i]
	}
	return v
}

func (v resourceValues) atMost(other resourceValues) resourceValues {
	for i := range v {
		v[i] = min(v[i], other[i])
	}
	return v
}

// increaseOver returns by how much v exceeds current, except for the fields that podLevel sets.
func (v resourceValues) increaseOver(current, podLevel resourceValues) (increase resourceValues) {
	for i := range v {
		if podLevel[i] == 0 {
			increase[i] = max(v[i]-current[i], 0)
		}
	}
	return increase
}

func (v resourceValues) exceeds(other resourceValues) bool {
	return v.increaseOver(other, resourceValues{}) != resourceValues{}
}

// withoutIncreases returns a copy of desired in which no field is greater than in current.
func withoutIncreases(desired, current *v1.ResourceRequirements) v1.ResourceRequirements {
	result := desired.DeepCopy()
	for _, field := range resourceFields {
		list := field.list(result)
		// A request of 0 must stay, because a missing request defaults to the limit.
		if limit, ok := field.list(current)[field.name]; !ok {
			delete(list, field.name)
		} else if limit.Cmp(list[field.name]) < 0 {
			list[field.name] = limit
		}
	}
	return *result
}
