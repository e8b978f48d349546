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

package cm

import v1 "k8s.io/api/core/v1"

// PodMemoryReclaimer is a PodContainerManager that can make the kernel release a pod's caches.
type PodMemoryReclaimer interface {
	// ReclaimPodMemory tries to bring the usage of the pod cgroup below limit, without an OOM kill. It
	// returns the bytes that remain in use. If those are below limit, the caller must set that limit.
	ReclaimPodMemory(pod *v1.Pod, limit uint64) (uint64, error)
}
