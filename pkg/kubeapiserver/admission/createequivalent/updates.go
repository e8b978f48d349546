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

package createequivalent

import (
	"fmt"

	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
)

// checkNotUndone returns a Forbidden error if the mutated UPDATE restores a removed volume, or
// injects a container because of this update. An update of the main resource cannot inject one, so
// every later update of the pod would fail, even the removal of a finalizer.
func checkNotUndone(update *request, pod, oldPod *api.Pod, mutate func(*request) error) error {
	volumes := byName(update.pod.Spec.Volumes, volumeName)
	for _, volume := range pods.DiffVolumes(pod.Spec.Volumes, oldPod.Spec.Volumes).Removed {
		if volumes[volume.Name] != nil {
			has := func(pod *api.Pod) bool { return byName(pod.Spec.Volumes, volumeName)[volume.Name] != nil }
			return update.deny(fmt.Errorf("%s would restore removed volume %q; keep the volume", update.mutatorOf(has), volume.Name))
		}
	}
	injected := addedContainers(update.pod, pod)
	if len(injected) == 0 {
		return nil
	}
	// If the pod is older than an injector, its updates fail regardless of this one.
	unchanged := newUpdate(update.Attributes, oldPod.DeepCopy(), "")
	unchanged.name = "as-empty-update"
	unchanged.hypothetical = true
	if err := mutate(unchanged); err != nil {
		return err
	}
	for _, c := range injected {
		if has := func(pod *api.Pod) bool { return pods.HasContainer(pod.Spec.Containers, c.Name) }; has(oldPod) || !has(unchanged.pod) {
			return update.deny(fmt.Errorf("%s would inject container %q into later updates of the pod, which would then fail; "+
				"keep the containers that it requires, or create a new pod instead", update.mutatorOf(has), c.Name))
		}
	}
	return nil
}

// applyUpdate applies the mutated UPDATE to pod. It neither injects nor reorders containers, which
// an update of the main resource cannot do. The additions stay as the CREATE has left them.
func applyUpdate(pod, oldPod, mutated *api.Pod) error {
	containers := pod.Spec.Containers
	if err := forEachExisting(containers, oldPod.Spec.Containers, mutated.Spec.Containers, func(c, version *api.Container) { *c = *version }); err != nil {
		return err
	}
	mutated.Spec.Containers = containers
	mutated.Spec.Volumes = upsert(mutated.Spec.Volumes, addedVolumes(pod, oldPod), volumeName)
	*pod = *mutated
	return nil
}

// applyResize applies only the mutated resources of the pod and of its existing containers.
func applyResize(pod, oldPod, mutated *api.Pod) error {
	pod.Spec.Resources = mutated.Spec.Resources
	apply := func(c, version *api.Container) { c.Resources = version.Resources }
	if err := forEachExisting(pod.Spec.InitContainers, oldPod.Spec.InitContainers, mutated.Spec.InitContainers, apply); err != nil {
		return err
	}
	return forEachExisting(pod.Spec.Containers, oldPod.Spec.Containers, mutated.Spec.Containers, apply)
}

// forEachExisting calls apply with each container that is also in old, and with its mutated
// version.
func forEachExisting(containers, old, mutated []api.Container, apply func(c, version *api.Container)) error {
	mutatedVersions := byName(mutated, containerName)
	for _, i := range pods.DiffContainers(containers, old).Existing {
		c := &containers[i]
		// If a webhook injects a container that the pod already has, mutated has both versions.
		versions := mutatedVersions[c.Name]
		if contains(versions, c) {
			continue
		}
		if len(versions) != 1 {
			return fmt.Errorf("after mutating admission, the pod has %d containers named %q instead of one; create a new pod instead", len(versions), c.Name)
		}
		apply(c, versions[0])
	}
	return nil
}
