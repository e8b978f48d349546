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
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/kubelet/allocation/state"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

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
		pod = withDiscardsOf(pod, m.latestPod(pod))
	}
	return pod, info.ContainerGenerations, info.Dynamic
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
		status := podcontainers.FindStatus(pod, c.Name)
		wasCreated := status != nil && status.ContainerID != ""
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
