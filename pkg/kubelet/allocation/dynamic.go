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

package allocation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	resourcehelper "k8s.io/component-helpers/resource"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	v1qos "k8s.io/kubernetes/pkg/apis/core/v1/helper/qos"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/kubelet/allocation/state"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	"k8s.io/kubernetes/pkg/kubelet/cm/cpumanager"
	"k8s.io/kubernetes/pkg/kubelet/cm/memorymanager"
	"k8s.io/kubernetes/pkg/kubelet/cm/topologymanager"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/eviction"
	"k8s.io/kubernetes/pkg/kubelet/lifecycle"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/utils/ptr"
)

// flushInterval is how often the manager retries failed checkpoint writes and updates the shared
// checkpoint that a kubelet without this feature reads.
const flushInterval = 5 * time.Second

// flushAllocations starts a goroutine that periodically flushes the checkpoints until ctx is done.
func (m *manager) flushAllocations(ctx context.Context) {
	allocated, ok := m.allocated.(*state.PodCheckpointState)
	if !ok {
		return
	}
	logger := klog.FromContext(ctx)
	go wait.UntilWithContext(ctx, func(context.Context) {
		start := time.Now()
		if err := allocated.Flush(); err != nil {
			metrics.AllocationCheckpointDuration.WithLabelValues("error").Observe(metrics.SinceInSeconds(start))
			logger.Error(err, "Failed to flush allocation checkpoints, will retry", "retryAfter", flushInterval)
		}
	}, flushInterval)
}

// checkpointAllocation checkpoints the pod's spec and resources as its allocation.
func (m *manager) checkpointAllocation(logger klog.Logger, pod *v1.Pod) error {
	info := ResourceInfoForPod(pod)
	if kubecontainer.AllocatesPodSpec(pod) {
		info.AllocatedSpec = pod.Spec.DeepCopy()
		current, _ := m.allocated.GetPodResourceInfo(pod.UID)
		info.ContainerGenerations = kubecontainer.NextContainerGenerations(current.AllocatedSpec, current.ContainerGenerations, pod)
		info.ReadinessExempt = nextReadinessExemptions(current, pod)
		info.Dynamic = isDynamicAllocation(current, pod)
	}
	start := time.Now()
	err := m.allocated.SetPodResourceInfo(logger, pod.UID, info)
	result := "success"
	if err != nil {
		result = "error"
	}
	metrics.AllocationCheckpointDuration.WithLabelValues(result).Observe(metrics.SinceInSeconds(start))
	return err
}

// isDynamicAllocation returns true if the pod is dynamic after it replaces the current allocation.
func isDynamicAllocation(current state.PodResourceInfo, pod *v1.Pod) bool {
	// A pod stays dynamic for the rest of its life.
	if current.Dynamic {
		return true
	}
	// The status identifies a removal if the checkpoint was lost.
	if len(podcontainers.Statuses(pod, podcontainers.Removing)) > 0 {
		return true
	}
	// The first allocation of a spec has nothing to differ from.
	if current.AllocatedSpec == nil {
		return false
	}
	return addsOrRemoves(&v1.Pod{Spec: *current.AllocatedSpec}, pod)
}

// usesAllocatedContainers returns true if the allocation determines which containers the pod runs.
func usesAllocatedContainers(pod *v1.Pod, allocated state.PodResourceInfo) bool {
	if kubecontainer.AllocatesPodSpec(pod) {
		return true
	}
	// A container that was added to a running pod stays unallocated if the feature gate is disabled.
	// The checkpoint then has no spec, but it has the names of the allocated containers.
	return allocated.AllocatedSpec == nil && pod.Status.Phase == v1.PodRunning
}

// updateContainersFromAllocation replaces the pod's regular containers, init container images,
// volumes and readiness exemptions with the allocated values. It copies the pod before the first
// change, unless alreadyUpdated indicates that the pod is already a copy. The boolean result is
// true if the returned pod is an updated copy.
func updateContainersFromAllocation(pod *v1.Pod, allocated state.PodResourceInfo, alreadyUpdated bool) (*v1.Pod, bool) {
	updated := alreadyUpdated
	copyOnce := func() {
		if !updated {
			pod = pod.DeepCopy()
			updated = true
		}
	}

	if kubecontainer.AllocatesPodSpec(pod) {
		if annotations := withReadinessExemptions(pod.Annotations, allocated.ReadinessExempt); !maps.Equal(annotations, pod.Annotations) {
			copyOnce()
			pod.Annotations = annotations
		}
	}

	containers := allocatedContainers(pod, allocated)
	// Without a checkpointed spec, containers is a subset of the pod's containers, so equal lengths
	// mean that nothing differs.
	if allocated.AllocatedSpec == nil && len(containers) == len(pod.Spec.Containers) {
		return pod, updated
	}
	if !apiequality.Semantic.DeepEqual(containers, pod.Spec.Containers) {
		copyOnce()
		pod.Spec.Containers = (&v1.PodSpec{Containers: containers}).DeepCopy().Containers
	}

	if allocated.AllocatedSpec == nil {
		return pod, updated
	}
	for i := range pod.Spec.InitContainers {
		c := podcontainers.Find(allocated.AllocatedSpec.InitContainers, pod.Spec.InitContainers[i].Name)
		if c != nil && c.Image != pod.Spec.InitContainers[i].Image {
			copyOnce()
			pod.Spec.InitContainers[i].Image = c.Image
		}
	}
	if volumes := allocated.AllocatedSpec.Volumes; !apiequality.Semantic.DeepEqual(volumes, pod.Spec.Volumes) {
		copyOnce()
		pod.Spec.EphemeralContainers = slices.DeleteFunc(pod.Spec.EphemeralContainers, func(c v1.EphemeralContainer) bool {
			return waitsForVolumes(pod, &c, volumes)
		})
		pod.Spec.Volumes = (&v1.PodSpec{Volumes: volumes}).DeepCopy().Volumes
	}
	return pod, updated
}

// waitsForVolumes returns true if an ephemeral container of the desired pod mounts a volume that is
// not allocated yet. An unused volume has no status, so its name may have been reused.
func waitsForVolumes(pod *v1.Pod, c *v1.EphemeralContainer, allocatedVolumes []v1.Volume) bool {
	if podutil.GetExistingContainerStatus(pod.Status.EphemeralContainerStatuses, c.Name).ContainerID != "" {
		return false
	}
	return slices.ContainsFunc(c.VolumeMounts, func(m v1.VolumeMount) bool {
		allocated := podcontainers.FindVolume(allocatedVolumes, m.Name)
		desired := podcontainers.FindVolume(pod.Spec.Volumes, m.Name)
		isResizable := VolHasMemoryBackedEmptyDirSizeLimit(allocated) && VolHasMemoryBackedEmptyDirSizeLimit(desired)
		return !isResizable && !apiequality.Semantic.DeepEqual(allocated, desired)
	})
}

// allocatedContainers returns the allocated regular containers of the pod. A checkpoint that was
// written with the feature gate disabled has only container names and resources. In that case, the
// result is the desired containers that are in the checkpoint or that the runtime has already
// created.
func allocatedContainers(pod *v1.Pod, allocated state.PodResourceInfo) []v1.Container {
	if allocated.AllocatedSpec != nil {
		return allocated.AllocatedSpec.Containers
	}
	var containers []v1.Container
	for _, c := range pod.Spec.Containers {
		wasCreated := podutil.GetExistingContainerStatus(pod.Status.ContainerStatuses, c.Name).ContainerID != ""
		if _, ok := allocated.ContainerResources[c.Name]; ok || wasCreated {
			containers = append(containers, c)
		}
	}
	if len(containers) == 0 {
		// A pod always has a regular container, so this checkpoint has no usable container information.
		return pod.Spec.Containers
	}
	return containers
}

// recoverAllocation reconstructs the allocation of a running pod from its status if the pod has no
// checkpoint. The returned pod omits containers that are reported as Unallocated or that have no
// status yet, and uses the reported resources. Otherwise, the kubelet would treat a pending update
// as part of the pod, find that the pod does not fit on the node, and terminate it.
func (m *manager) recoverAllocation(logger klog.Logger, pod *v1.Pod) *v1.Pod {
	if !kubecontainer.AllocatesPodSpec(pod) || pod.Status.Phase != v1.PodRunning || m.HasPodAllocatedResources(pod.UID) {
		return pod
	}
	pod = pod.DeepCopy()
	var containers []v1.Container
	for _, c := range pod.Spec.Containers {
		status, ok := podutil.GetContainerStatus(pod.Status.ContainerStatuses, c.Name)
		if ok && podcontainers.IsUnallocated(&status) {
			logger.V(4).Info("Omitting container from the recovered allocation", "pod", klog.KObj(pod), "containerName", c.Name, "reason", "its status is Unallocated")
			continue
		}
		// If other containers have a status, this container was added after the last status update.
		if !ok && len(pod.Status.ContainerStatuses) > 0 {
			logger.V(4).Info("Omitting container from the recovered allocation", "pod", klog.KObj(pod), "containerName", c.Name, "reason", "it has no status")
			continue
		}
		if ok && status.Resources != nil && status.AllocatedResources != nil {
			c.Resources.Requests = status.AllocatedResources
			c.Resources.Limits = status.Resources.Limits
		}
		containers = append(containers, c)
	}
	if len(containers) > 0 {
		pod.Spec.Containers = containers
	}
	return pod
}

// forEachExistingContainer calls f for each init and regular container that is in both pods.
func forEachExistingContainer(allocatedPod, pod *v1.Pod, f func(allocated, desired *v1.Container)) {
	for _, lists := range [][2][]v1.Container{
		{allocatedPod.Spec.InitContainers, pod.Spec.InitContainers},
		{allocatedPod.Spec.Containers, pod.Spec.Containers},
	} {
		for i := range lists[1] {
			if allocated := podcontainers.Find(lists[0], lists[1][i].Name); allocated != nil {
				f(allocated, &lists[1][i])
			}
		}
	}
}

// resourcesDiffer returns true if the pods differ in their pod-level resources, the size of a
// memory-backed volume, or the resources of an existing container.
func resourcesDiffer(allocatedPod, pod *v1.Pod) bool {
	differ := !apiequality.Semantic.DeepEqual(allocatedPod.Spec.Resources, pod.Spec.Resources) ||
		IsMemoryBackedVolumeResizeRequested(allocatedPod, pod)
	forEachExistingContainer(allocatedPod, pod, func(allocated, desired *v1.Container) {
		differ = differ || !apiequality.Semantic.DeepEqual(allocated.Resources, desired.Resources)
	})
	return differ
}

// isPlainResize returns true if the update from allocatedPod to pod only changes the resources of a
// pod that is not dynamic. The kubelet handles such an update as it does without the feature.
func (m *manager) isPlainResize(allocatedPod, pod *v1.Pod) bool {
	if !resourcesDiffer(allocatedPod, pod) {
		return false
	}
	if addsOrRemoves(allocatedPod, pod) || m.IsDynamicPod(pod.UID) {
		return false
	}
	// If volumes cannot be resized, a volume can have another size only because its name was reused.
	canResizeVolumes := utilfeature.DefaultFeatureGate.Enabled(features.InPlacePodVerticalScalingMemoryBackedVolumes)
	if !canResizeVolumes && IsMemoryBackedVolumeResizeRequested(allocatedPod, pod) {
		return false
	}
	changesImage := false
	forEachExistingContainer(allocatedPod, pod, func(allocated, desired *v1.Container) {
		changesImage = changesImage || allocated.Image != desired.Image
	})
	return !changesImage
}

// needsCapacityAdmission returns true if the update from allocatedPod to pod adds a container or
// increases a request, a limit or the size of a memory-backed volume. Any other update skips
// capacity admission, because it may be the update that relieves an overcommitted node.
func needsCapacityAdmission(allocatedPod, pod *v1.Pod) bool {
	if len(kubecontainer.DiffContainers(allocatedPod, pod).Added) > 0 {
		return true
	}

	containerIncreases := false
	forEachExistingContainer(allocatedPod, pod, func(allocated, desired *v1.Container) {
		containerIncreases = containerIncreases || resourcesIncrease(&allocated.Resources, &desired.Resources)
	})
	if containerIncreases {
		return true
	}

	allocatedPodLevel := ptr.Deref(allocatedPod.Spec.Resources, v1.ResourceRequirements{})
	desiredPodLevel := ptr.Deref(pod.Spec.Resources, v1.ResourceRequirements{})
	if resourcesIncrease(&allocatedPodLevel, &desiredPodLevel) {
		return true
	}

	for i, allocated := range podcontainers.DiffVolumes(pod.Spec.Volumes, allocatedPod.Spec.Volumes).Old {
		desired := &pod.Spec.Volumes[i]
		if !VolHasMemoryBackedEmptyDirSizeLimit(desired) || !VolHasMemoryBackedEmptyDirSizeLimit(allocated) {
			continue
		}
		if desired.EmptyDir.SizeLimit.Cmp(*allocated.EmptyDir.SizeLimit) > 0 {
			return true
		}
	}
	return false
}

// resourcesIncrease returns true if a request or limit increases, or if a limit is removed.
func resourcesIncrease(allocated, desired *v1.ResourceRequirements) bool {
	for name, request := range desired.Requests {
		if request.Cmp(allocated.Requests[name]) > 0 {
			return true
		}
	}
	for name, limit := range allocated.Limits {
		if desiredLimit, ok := desired.Limits[name]; !ok || desiredLimit.Cmp(limit) > 0 {
			return true
		}
	}
	return false
}

// allocatePodSpec tries to replace the allocation allocatedPod with pod. It returns true if an
// update was allocated. It returns an error if the checkpoint write failed, in which case the
// caller must retry. See KEP-5972, "Allocation".
func (m *manager) allocatePodSpec(ctx context.Context, allocatedPod, pod *v1.Pod) (bool, error) {
	allocated, err := m.allocateUpdate(ctx, allocatedPod, pod)
	// If a newer update arrived in the meantime, its handler compared it with the previous allocation
	// and may not have queued it. Handle that update now.
	if current := m.latestPod(pod); current.Generation > pod.Generation {
		if m.IsDynamicPod(pod.UID) {
			klog.FromContext(ctx).V(4).Info("Pod changed during allocation, retrying with the newer generation", "pod", klog.KObj(pod), "generation", current.Generation)
		}
		allocatedLatest, err := m.handlePodResourcesResize(ctx, current)
		return allocated || allocatedLatest, err
	}
	return allocated, err
}

// latestPod returns the current version of the pod, or pod itself if the pod is not found.
func (m *manager) latestPod(pod *v1.Pod) *v1.Pod {
	if current, found := m.getPodByUID(pod.UID); found {
		return current
	}
	return pod
}

// allocateUpdate atomically allocates the update from allocatedPod to pod. If the update does not
// fit or cannot be checkpointed, the allocation is unchanged.
func (m *manager) allocateUpdate(ctx context.Context, allocatedPod, pod *v1.Pod) (bool, error) {
	logger := klog.FromContext(ctx)
	defer m.beingAllocated.Store(nil)

	// Any update other than that of an image is reported through the resize conditions and events.
	resize := addsOrRemoves(allocatedPod, pod) || resourcesDiffer(allocatedPod, pod)
	if resize {
		if fit, reason, message := m.canAllocateUpdate(m.admissionContext(ctx, pod), allocatedPod, pod); !fit {
			m.reportPending(logger, allocatedPod, pod, reason, message)
			if reason == eviction.Reason {
				// Nothing triggers a retry when node pressure ends, so poll at the shorter interval.
				m.ticker.Reset(initialRetryDelay)
			}
			return false, nil
		}
	}

	if err := m.SetAllocatedResources(logger, pod); err != nil {
		err = fmt.Errorf("failed to checkpoint the allocation, will retry: %w", err)
		if resize {
			m.reportPending(logger, allocatedPod, pod, v1.PodReasonDeferred, err.Error())
		} else {
			logBlockedImages(logger, allocatedPod, pod, v1.PodReasonDeferred, err.Error())
		}
		m.ticker.Reset(initialRetryDelay)
		return false, err
	}

	m.observeAllocationLatency(pod.UID)
	m.statusManager.ClearPodResizePendingCondition(pod.UID, metrics.DeferredResizeResolutionAccepted)
	if resize {
		m.reportAllocated(logger, allocatedPod, pod)
	}
	return true, nil
}

// admissionContext returns the context for the admission handlers. They log at levels 0 to 2, and
// the kubelet retries a deferred update after most changes on the node. For a retry, the context
// therefore moves their messages up by four levels.
func (m *manager) admissionContext(ctx context.Context, pod *v1.Pod) context.Context {
	// A retry for a critical pod can preempt other pods, which must stay visible.
	if kubetypes.IsCriticalPod(pod) {
		return ctx
	}
	isRetry := slices.ContainsFunc(m.statusManager.GetPodResizeConditions(pod.UID), func(c *v1.PodCondition) bool {
		return c.Type == v1.PodResizePending && c.ObservedGeneration == pod.Generation
	})
	if !isRetry {
		return ctx
	}
	return klog.NewContext(ctx, klog.FromContext(ctx).V(4))
}

// isPermanentRejection returns true if an admission handler has rejected an update for a cause that
// cannot change while the kubelet runs. It also returns the metric label of that cause. Any other
// cause, such as node pressure or resources that other pods hold, can end without a pod update.
//
// A plain resize (isPlainResize) is not checked, so it stays Deferred as in upstream.
func isPermanentRejection(result lifecycle.PodAdmitResult) (permanent bool, metricLabel string) {
	switch result.Reason {
	case lifecycle.ExceedsNodeAllocatable:
		return true, "exceeds_node_allocatable"
	case lifecycle.AppArmorNotAdmittedReason:
		return true, "apparmor"
	case lifecycle.PodFeatureUnsupported:
		return true, "feature_unsupported"
	case lifecycle.PodLevelResourcesNotAdmittedReason:
		return true, "pod_level_resources_unsupported"
	}

	// The CPU manager uses one reason for two causes. Too few free physical cores is temporary. A
	// request that is not a whole number of cores is permanent.
	var smtErr cpumanager.SMTAlignmentError
	if errors.As(result.Err, &smtErr) && !smtErr.CausedByPhysicalCPUs {
		return true, "smt_alignment"
	}
	return false, ""
}

// canAllocateUpdate runs the admission handlers on the update from allocatedPod to pod. If a
// handler rejects the update, it returns false, a reason and a message. The reason determines the
// PodResizePending condition:
//   - With the reason Infeasible, the kubelet does not try again until the pod is updated.
//   - Any other reason, such as OutOfcpu, makes the update Deferred, and the kubelet retries it.
//
// The first rejection decides, so a temporary cause can hide a permanent one until a retry.
func (m *manager) canAllocateUpdate(ctx context.Context, allocatedPod, pod *v1.Pod) (bool, string, string) {
	checkCapacity := needsCapacityAdmission(allocatedPod, pod)
	attrs := &lifecycle.PodAdmitAttributes{Pod: pod, Operation: lifecycle.ResizeOperation, AllocatedPod: allocatedPod}
	if checkCapacity {
		attrs.OtherPods = slices.DeleteFunc(m.GetAllocatedPods(), func(p *v1.Pod) bool { return p.UID == pod.UID })
		// Release the resources of removed containers first. Once beingAllocated is set, the resource
		// managers treat an added container as active, and it would inherit the resources of a removed
		// container with the same name.
		lifecycle.ReleaseRemovedContainers(ctx, m.admitHandlers, allocatedPod)
	}
	m.beingAllocated.Store(pod)
	for _, handler := range m.admitHandlers {
		// The feasibility checks also apply to updates that request no additional resources.
		if _, ok := handler.(*podResizesAdmitHandler); !ok && !checkCapacity {
			continue
		}
		result := handler.Admit(ctx, attrs)
		if result.Admit {
			continue
		}
		if permanent, metricLabel := isPermanentRejection(result); permanent {
			metrics.PodInfeasibleResizes.WithLabelValues(metricLabel).Inc()
			return false, v1.PodReasonInfeasible, result.Message
		}
		// This reason can be Infeasible too: podResizesAdmitHandler returns and counts it on its own.
		return false, result.Reason, result.Message
	}
	return true, "", ""
}

// maxDescribedContainers limits the length of condition and event messages.
const maxDescribedContainers = 10

// describeUpdate summarizes the changes from allocatedPod to pod.
func describeUpdate(allocatedPod, pod *v1.Pod) string {
	var parts []string
	diff := kubecontainer.DiffContainers(allocatedPod, pod)
	for _, c := range diff.Added {
		parts = append(parts, describeContainer("added", c, ": "))
	}
	forEachExistingContainer(allocatedPod, pod, func(allocated, desired *v1.Container) {
		if !apiequality.Semantic.DeepEqual(allocated.Resources, desired.Resources) {
			parts = append(parts, fmt.Sprintf("container %q: %s, allocated %s", desired.Name,
				describeRequests(desired.Resources.Requests), describeRequests(allocated.Resources.Requests)))
		}
	})
	for _, c := range diff.Removed {
		parts = append(parts, describeContainer("removed", c, ": frees "))
	}
	volumes := podcontainers.DiffVolumes(pod.Spec.Volumes, allocatedPod.Spec.Volumes)
	for _, i := range volumes.Added {
		parts = append(parts, fmt.Sprintf("added volume %q", volumes.New[i].Name))
	}
	for _, volume := range volumes.Removed {
		parts = append(parts, fmt.Sprintf("removed volume %q", volume.Name))
	}
	if !apiequality.Semantic.DeepEqual(allocatedPod.Spec.Resources, pod.Spec.Resources) && pod.Spec.Resources != nil {
		parts = append(parts, "pod: "+describeRequests(pod.Spec.Resources.Requests))
	}
	if len(parts) == 0 {
		return "pod volumes"
	}
	if more := len(parts) - maxDescribedContainers; more > 0 {
		parts = append(parts[:maxDescribedContainers], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(parts, "; ")
}

func describeContainer(change string, c *v1.Container, beforeRequests string) string {
	description := fmt.Sprintf("%s container %q", change, c.Name)
	if len(c.Resources.Requests) == 0 {
		return description
	}
	return description + beforeRequests + describeRequests(c.Resources.Requests)
}

func describeRequests(requests v1.ResourceList) string {
	if len(requests) == 0 {
		return "no requests"
	}
	var parts []string
	for name, quantity := range requests {
		parts = append(parts, fmt.Sprintf("%s %s", name, quantity.String()))
	}
	slices.Sort(parts)
	return strings.Join(parts, ", ")
}

// disallowContainerChanges returns true, a message and a metric label if this node cannot add
// containers or volumes to the pod regardless of available capacity. A removal is always allowed,
// because users cannot undo it and rejecting it would block every later update of the pod.
func (h *podResizesAdmitHandler) disallowContainerChanges(pod, allocatedPod *v1.Pod) (bool, string, string) {
	// The API server may have accepted the update before a feature gate was disabled on this node.
	addedVolumes := podcontainers.DiffVolumes(pod.Spec.Volumes, allocatedPod.Spec.Volumes).Added
	if len(addedVolumes) > 0 && !utilfeature.DefaultFeatureGate.Enabled(features.DynamicNodeLocalEphemeralVolumes) {
		return true, fmt.Sprintf("Volume %q cannot be added: the %s feature gate is disabled on this node", pod.Spec.Volumes[addedVolumes[0]].Name, features.DynamicNodeLocalEphemeralVolumes), "dynamic_volumes_disabled"
	}
	added := kubecontainer.DiffContainers(allocatedPod, pod).Added
	if len(added) == 0 {
		return false, "", ""
	}
	if !kubecontainer.AllocatesPodSpec(pod) || !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) {
		return true, fmt.Sprintf("Container %q cannot be added: the %s feature gate is disabled on this node", added[0].Name, features.DynamicContainers), "dynamic_containers_disabled"
	}

	// As for a resize, only the containers that change matter. The swap limit of a container depends
	// only on its own memory request, and the pod cgroup has no swap limit.
	for _, c := range added {
		if h.containerRuntime.GetContainerSwapBehavior(pod, c) != kubetypes.NoSwap {
			return true, fmt.Sprintf("Container %q cannot be added: it can use swap, which is not supported for added containers; set its memory limit equal to its memory request", c.Name), "swap_limitation"
		}
	}

	// After a restart, the kubelet admits the whole pod again. Its containers keep their NUMA nodes,
	// so an addition that was aligned on its own could then make the pod fail.
	nodeConfig := h.containerManager.GetNodeConfig()
	if requiresPodAlignment(nodeConfig) && (hasExclusiveResources(nodeConfig, pod) || hasExclusiveResources(nodeConfig, allocatedPod)) {
		return true, fmt.Sprintf("Container %q cannot be added: the pod has or would get exclusive CPUs or memory, and the topology manager has the scope %q and the policy %q; use a node with the scope %q",
			added[0].Name, nodeConfig.TopologyManagerScope, nodeConfig.TopologyManagerPolicy, topologymanager.ContainerTopologyScope), "topology_manager_pod_scope"
	}

	// The resource managers cannot assign part of a pod-level pool to a container that is added later.
	hasPodLevelPool := v1qos.GetPodQOS(pod) == v1.PodQOSGuaranteed && resourcehelper.IsPodLevelResourcesSet(pod)
	if !hasPodLevelPool || !utilfeature.DefaultFeatureGate.Enabled(features.PodLevelResourceManagers) {
		return false, "", ""
	}
	const staticPolicyMessage = "Containers cannot be added to a Guaranteed pod with pod-level resources when the %s manager policy is static"
	if nodeConfig.CPUManagerPolicy == string(cpumanager.PolicyStatic) {
		return true, fmt.Sprintf(staticPolicyMessage, v1.ResourceCPU), "guaranteed_pod_cpu_manager_static_policy"
	}
	if nodeConfig.MemoryManagerPolicy == string(memorymanager.PolicyTypeStatic) {
		return true, fmt.Sprintf(staticPolicyMessage, v1.ResourceMemory), "guaranteed_pod_memory_manager_static_policy"
	}
	return false, "", ""
}

// requiresPodAlignment returns true if the topology manager rejects a pod whose containers are not
// aligned as a whole.
func requiresPodAlignment(nodeConfig cm.NodeConfig) bool {
	policy := nodeConfig.TopologyManagerPolicy
	canReject := policy == topologymanager.PolicyRestricted || policy == topologymanager.PolicySingleNumaNode
	return canReject && nodeConfig.TopologyManagerScope == topologymanager.PodTopologyScope
}

// hasExclusiveResources returns true if a static policy allocates CPUs or memory to a container of
// the pod.
func hasExclusiveResources(nodeConfig cm.NodeConfig, pod *v1.Pod) bool {
	if v1qos.GetPodQOS(pod) != v1.PodQOSGuaranteed {
		return false
	}
	// Without this feature, the static policies ignore a pod that has pod-level resources.
	if resourcehelper.IsPodLevelResourcesSet(pod) && !utilfeature.DefaultFeatureGate.Enabled(features.PodLevelResourceManagers) {
		return false
	}
	if nodeConfig.MemoryManagerPolicy == string(memorymanager.PolicyTypeStatic) {
		return true
	}
	if nodeConfig.CPUManagerPolicy != string(cpumanager.PolicyStatic) {
		return false
	}
	for c := range podutil.ContainerIter(&pod.Spec, podutil.InitContainers|podutil.Containers) {
		if milliCPUs := c.Resources.Requests.Cpu().MilliValue(); milliCPUs > 0 && milliCPUs%1000 == 0 {
			return true
		}
	}
	return false
}

// withoutAdditions returns the pod without its added containers and volumes, so that the resize
// checks apply only to existing ones.
func withoutAdditions(pod, allocatedPod *v1.Pod) *v1.Pod {
	added := kubecontainer.DiffContainers(allocatedPod, pod).Added
	existing := *pod
	existing.Spec.Containers = slices.DeleteFunc(slices.Clone(pod.Spec.Containers), func(c v1.Container) bool {
		return slices.ContainsFunc(added, func(a *v1.Container) bool { return a.Name == c.Name })
	})
	if utilfeature.DefaultFeatureGate.Enabled(features.DynamicNodeLocalEphemeralVolumes) {
		// The name of a volume that was never mounted can be reused at once, with another size.
		existing.Spec.Volumes = slices.DeleteFunc(slices.Clone(pod.Spec.Volumes), func(v v1.Volume) bool {
			return !slices.Contains(pod.Status.VolumeStatuses, v1.PodVolumeStatus{Name: v.Name, HostPhase: v1.VolumeHostPhaseHostMounted})
		})
	}
	return &existing
}

// GetPodBeingAllocated implements Manager.
func (m *manager) GetPodBeingAllocated(podUID types.UID) *v1.Pod {
	if pod := m.beingAllocated.Load(); pod != nil && pod.UID == podUID {
		return pod
	}
	return nil
}

// IsDynamicPod implements Manager.
func (m *manager) IsDynamicPod(podUID types.UID) bool {
	info, _ := m.allocated.GetPodResourceInfo(podUID)
	return info.Dynamic
}

// GetDynamicAllocation implements Manager.
func (m *manager) GetDynamicAllocation(pod *v1.Pod) (*v1.Pod, map[string]int64, bool) {
	info, _ := m.allocated.GetPodResourceInfo(pod.UID)
	if info.Dynamic {
		pod, _ = m.podCache.updatePodFromAllocation(pod, info)
	}
	return pod, info.ContainerGenerations, info.Dynamic
}

// logBlockedImages logs the image updates that must wait until the rest of the update is allocated.
func logBlockedImages(logger klog.Logger, allocatedPod, pod *v1.Pod, reason, message string) {
	forEachExistingContainer(allocatedPod, pod, func(allocated, desired *v1.Container) {
		if allocated.Image != desired.Image {
			logger.Info("Image update is blocked until the pod can be allocated", "pod", klog.KObj(pod), "containerName", desired.Name,
				"allocatedImage", allocated.Image, "image", desired.Image, "reason", reason, "message", message)
		}
	})
}
