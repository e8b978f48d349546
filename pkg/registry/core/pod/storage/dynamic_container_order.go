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

package storage

import (
	"slices"

	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
)

// keepFirstContainer preserves the pod's first container, which clients such as kubectl use as the
// default. A strategic merge patch that does not specify an order prepends new containers, so the
// function moves them to the end of the list. The order is left unchanged if the patch removes the
// first container or moves another existing container ahead of it.
func keepFirstContainer(pod, oldPod *api.Pod) {
	spec := &pod.Spec
	old := oldPod.Spec.Containers
	existing := pods.DiffContainers(spec.Containers, old).Existing
	if len(existing) > 0 && spec.Containers[existing[0]].Name == old[0].Name {
		spec.Containers = slices.Concat(spec.Containers[existing[0]:], spec.Containers[:existing[0]])
	}
}
