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

package pod

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/podcontainers"
	api "k8s.io/kubernetes/pkg/apis/core"
)

const (
	// imageRefSize is for the image reference that the status reports for each mount of an image
	// volume.
	imageRefSize = 256
	// recursiveReadOnlySize is for the field that the status reports for each read-only mount, even if
	// the spec omits that field. Protobuf adds a tag and a length.
	recursiveReadOnlySize = len(v1.RecursiveReadOnlyDisabled) + 2
	// claimHealthSize is for the devices that the status lists for each reference to a resource claim.
	// This size is an estimate, because the pod does not say which devices a claim has.
	claimHealthSize = 1024
)

// extraStatusSize returns how many bytes the container statuses can have beyond a copy of the spec
// and a fixed size for each container.
func extraStatusSize(pod *api.Pod) int {
	images := sets.New[string]()
	for i := range pod.Spec.Volumes {
		if pod.Spec.Volumes[i].Image != nil {
			images.Insert(pod.Spec.Volumes[i].Name)
		}
	}
	size := supplementalGroupsSize(pod)
	for i := range pod.Spec.Containers {
		container := &pod.Spec.Containers[i]
		size += len(container.Resources.Claims) * claimHealthSize
		for _, mount := range container.VolumeMounts {
			if images.Has(mount.Name) {
				size += imageRefSize
			}
			if mount.ReadOnly {
				size += recursiveReadOnlySize
			}
		}
	}
	return size
}

// supplementalGroupsSize returns the size of the pod's groups in all container statuses. The status
// of a removed container also has them.
func supplementalGroupsSize(pod *api.Pod) int {
	if pod.Spec.SecurityContext == nil {
		return 0
	}
	withGroups := v1.LinuxContainerUser{SupplementalGroups: pod.Spec.SecurityContext.SupplementalGroups}
	var withoutGroups v1.LinuxContainerUser
	statuses := len(pod.Spec.InitContainers) + len(pod.Spec.EphemeralContainers) + countContainers(pod) + podcontainers.MaxRemovedContainerStatuses
	return statuses * (withGroups.Size() - withoutGroups.Size())
}
