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
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
)

// latencyTracker records two latencies of pod updates: from receiving the update to allocating it,
// and from allocation to the start of each added container. The zero value is ready to use.
type latencyTracker struct {
	mux sync.Mutex
	// pending holds the updates that are not allocated yet.
	pending map[types.UID]pendingUpdate
	// starting holds, by pod UID and container name, the time at which each added container became
	// eligible to start. The time is zero while the container waits for removed containers to
	// terminate.
	starting map[types.UID]map[string]time.Time
}

type pendingUpdate struct {
	generation int64
	seen       time.Time
}

// recordUpdate records that the given generation of the pod is waiting for allocation.
func (l *latencyTracker) recordUpdate(podUID types.UID, generation int64) {
	l.mux.Lock()
	defer l.mux.Unlock()
	if update, ok := l.pending[podUID]; ok && update.generation == generation {
		return
	}
	if l.pending == nil {
		l.pending = map[types.UID]pendingUpdate{}
	}
	l.pending[podUID] = pendingUpdate{generation: generation, seen: time.Now()}
}

// recordAllocation observes the allocation latency and starts timing the added containers.
func (l *latencyTracker) recordAllocation(podUID types.UID, added, removed []string) {
	l.mux.Lock()
	defer l.mux.Unlock()
	now := time.Now()
	if update, ok := l.pending[podUID]; ok {
		metrics.PodUpdateAllocationDuration.Observe(now.Sub(update.seen).Seconds())
		delete(l.pending, podUID)
	}
	for _, name := range removed {
		delete(l.starting[podUID], name)
	}
	for _, name := range added {
		if l.starting == nil {
			l.starting = map[types.UID]map[string]time.Time{}
		}
		if l.starting[podUID] == nil {
			l.starting[podUID] = map[string]time.Time{}
		}
		l.starting[podUID][name] = now
	}
}

// recordStarts observes the start latency of the added containers that have started.
func (l *latencyTracker) recordStarts(podStatus *kubecontainer.PodStatus) {
	l.mux.Lock()
	defer l.mux.Unlock()
	starting := l.starting[podStatus.ID]
	for name, eligibleAt := range starting {
		if podStatus.Containers.Has(name, kubecontainer.ContainerWaiting) {
			starting[name] = time.Time{}
			continue
		}
		if eligibleAt.IsZero() {
			// The wait is over, and the current sync starts the container.
			starting[name] = time.Now()
			continue
		}
		status := podStatus.FindContainerStatusByName(name)
		// An earlier start time belongs to a removed container with the same name.
		if status == nil || status.StartedAt.Before(eligibleAt) {
			continue
		}
		metrics.AddedContainerStartDuration.Observe(status.StartedAt.Sub(eligibleAt).Seconds())
		delete(starting, name)
	}
	if len(starting) == 0 {
		delete(l.starting, podStatus.ID)
	}
}

// removeOrphanedPods deletes the state of all pods that are not in remainingPods.
func (l *latencyTracker) removeOrphanedPods(remainingPods sets.Set[types.UID]) {
	l.mux.Lock()
	defer l.mux.Unlock()
	for podUID := range sets.KeySet(l.pending).Union(sets.KeySet(l.starting)).Difference(remainingPods) {
		delete(l.pending, podUID)
		delete(l.starting, podUID)
	}
}
