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
	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/utils/ptr"
)

// addsOrRemoves returns true if the update from allocatedPod to pod adds or removes containers or
// volumes.
func addsOrRemoves(allocatedPod, pod *v1.Pod) bool {
	diff := kubecontainer.DiffContainers(allocatedPod, pod)
	return len(diff.Added) > 0 || len(diff.Removed) > 0 || podcontainers.DiffVolumes(pod.Spec.Volumes, allocatedPod.Spec.Volumes).Any()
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

// resourceChanges lists which resources an update changes, apart from additions and removals.
type resourceChanges struct {
	// containers has the allocated and the desired version of each container whose resources change.
	containers []resizedContainer
	podLevel   bool
	// volumes is true if the size of a memory-backed volume changes.
	volumes bool
}

type resizedContainer struct {
	allocated, desired *v1.Container
}

// diffResources returns the resources that the update from allocatedPod to pod changes.
func diffResources(allocatedPod, pod *v1.Pod) resourceChanges {
	changes := resourceChanges{
		podLevel: !apiequality.Semantic.DeepEqual(allocatedPod.Spec.Resources, pod.Spec.Resources),
		volumes:  IsMemoryBackedVolumeResizeRequested(allocatedPod, pod),
	}
	forEachExistingContainer(allocatedPod, pod, func(allocated, desired *v1.Container) {
		if !apiequality.Semantic.DeepEqual(allocated.Resources, desired.Resources) {
			changes.containers = append(changes.containers, resizedContainer{allocated, desired})
		}
	})
	return changes
}

func (c resourceChanges) any() bool {
	return len(c.containers) > 0 || c.podLevel || c.volumes
}

// isPlainResize returns true if the update from allocatedPod to pod only changes the resources of a
// pod that is not dynamic. The kubelet handles such an update as it does without the feature.
func (m *manager) isPlainResize(allocatedPod, pod *v1.Pod) bool {
	resized := diffResources(allocatedPod, pod)
	if !resized.any() {
		return false
	}
	if addsOrRemoves(allocatedPod, pod) || m.IsDynamicPod(pod.UID) {
		return false
	}
	// If volumes cannot be resized, a volume can have another size only because its name was reused.
	canResizeVolumes := utilfeature.DefaultFeatureGate.Enabled(features.InPlacePodVerticalScalingMemoryBackedVolumes)
	if !canResizeVolumes && resized.volumes {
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

	for _, c := range diffResources(allocatedPod, pod).containers {
		if resourcesIncrease(&c.allocated.Resources, &c.desired.Resources) {
			return true
		}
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
