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

package container

import (
	"slices"

	v1 "k8s.io/api/core/v1"
)

// VolumesOf returns the names of the volumes that the container mounts.
func VolumesOf(container *v1.Container) []string {
	var names []string
	for i := range container.VolumeMounts {
		names = append(names, container.VolumeMounts[i].Name)
	}
	return names
}

// VolumesOfRemovedContainers returns a function that reports whether a container that is not in
// the allocated spec may still use a volume: a terminating container, or one whose start is in
// progress. Any goroutine may call that function.
func (podStatus *PodStatus) VolumesOfRemovedContainers(allocatedPod *v1.Pod) (inUse func(name string) bool) {
	var names []string
	for _, s := range podStatus.TerminatingStatuses() {
		if s.Volumes == nil {
			return func(string) bool { return true }
		}
		names = append(names, s.Volumes...)
	}
	for _, op := range podStatus.Operations.InProgress() {
		start := op.Value
		if start.Action != StartContainer {
			continue
		}
		isRemoved := GetContainerSpec(allocatedPod, start.Name) == nil
		isReplaced := start.Generation != podStatus.AddedContainers[start.Name]
		if isRemoved || isReplaced {
			names = append(names, VolumesOf(start.Container)...)
		}
	}
	return func(name string) bool { return slices.Contains(names, name) }
}
