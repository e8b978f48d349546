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
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	resourcehelper "k8s.io/component-helpers/resource"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	v1qos "k8s.io/kubernetes/pkg/apis/core/v1/helper/qos"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	"k8s.io/kubernetes/pkg/kubelet/cm/cpumanager"
	"k8s.io/kubernetes/pkg/kubelet/cm/memorymanager"
	"k8s.io/kubernetes/pkg/kubelet/cm/topologymanager"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
)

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
