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
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/kubernetes/pkg/kubelet/allocation/state"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// allocatedPodCache caches the result of updatePodFromAllocation for each pod. Admitting one pod
// reads the allocated version of every other pod, and the resource managers read all pods again for
// each container. Without the cache, comparing and copying the specs makes admission slower with
// every pod on the node and every container in the pod. The zero value is ready to use.
type allocatedPodCache struct {
	mux  sync.RWMutex
	pods map[types.UID]allocatedPodCacheEntry
}

// allocatedPodCacheEntry holds the inputs and the result of one comparison. The inputs are never
// modified in place, so a cache lookup only needs to compare pointers.
type allocatedPodCacheEntry struct {
	pod           *v1.Pod
	allocatedSpec *v1.PodSpec
	// result is the allocated pod. It is the same pointer as pod if the desired spec is allocated.
	result *v1.Pod
}

// updatePodFromAllocation is a caching wrapper for the function of the same name.
func (c *allocatedPodCache) updatePodFromAllocation(pod *v1.Pod, allocated state.PodResourceInfo) (*v1.Pod, bool) {
	// A pod without a resource version did not come from the API server, and its creator may modify it
	// in place.
	if !kubecontainer.AllocatesPodSpec(pod) || allocated.AllocatedSpec == nil || pod.ResourceVersion == "" {
		return updatePodFromAllocation(pod, allocated)
	}

	c.mux.RLock()
	entry := c.pods[pod.UID]
	c.mux.RUnlock()
	if entry.pod == pod && entry.allocatedSpec == allocated.AllocatedSpec {
		return entry.result, entry.result != pod
	}

	result, updated := updatePodFromAllocation(pod, allocated)
	c.mux.Lock()
	defer c.mux.Unlock()
	if c.pods == nil {
		c.pods = map[types.UID]allocatedPodCacheEntry{}
	}
	c.pods[pod.UID] = allocatedPodCacheEntry{pod: pod, allocatedSpec: allocated.AllocatedSpec, result: result}
	return result, updated
}

// removeOrphanedPods evicts the entries of all pods that are not in remainingPods.
func (c *allocatedPodCache) removeOrphanedPods(remainingPods sets.Set[types.UID]) {
	c.mux.Lock()
	defer c.mux.Unlock()
	for podUID := range c.pods {
		if !remainingPods.Has(podUID) {
			delete(c.pods, podUID)
		}
	}
}
