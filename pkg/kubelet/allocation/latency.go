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
	"time"

	"k8s.io/apimachinery/pkg/types"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
)

// recordPendingUpdate starts measuring the allocation latency of the pod, unless an earlier update
// is still pending. The caller must hold allocationMutex.
func (m *manager) recordPendingUpdate(podUID types.UID) {
	maps.DeleteFunc(m.pendingSince, func(uid types.UID, _ time.Time) bool { return !slices.Contains(m.podsWithPendingResizes, uid) })
	pod, ok := m.getPodByUID(podUID)
	if !ok || !kubecontainer.AllocatesPodSpec(pod) {
		return
	}
	if _, isPending := m.pendingSince[podUID]; isPending {
		return
	}
	if m.pendingSince == nil {
		m.pendingSince = map[types.UID]time.Time{}
	}
	m.pendingSince[podUID] = time.Now()
}

// observeAllocationLatency ends the measurement. The caller must hold allocationMutex.
func (m *manager) observeAllocationLatency(podUID types.UID) {
	if since, ok := m.pendingSince[podUID]; ok {
		metrics.PodUpdateAllocationDuration.Observe(metrics.SinceInSeconds(since))
		delete(m.pendingSince, podUID)
	}
}
