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

package status

import (
	"cmp"
	"context"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/flowcontrol"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
)

const (
	// maxStatusWriters limits the concurrent status updates of all writers.
	maxStatusWriters = 4
	// updatesPerCycle is the number of status updates for an addition and a removal. The writers'
	// rate limit allows one such cycle for each request that kubeAPIQPS allows.
	updatesPerCycle = 2
)

// statusWriters sends the statuses of pods that have the condition DynamicallyUpdated. The writers
// share neither the sync thread nor the rate limit with other pods, so that frequent additions and
// removals cannot delay the status of another pod.
//
// The sync thread still decides when a pod needs an update, and then hands the pod over to a new
// goroutine. That goroutine waits for a slot and a token, and only then reads the newest status.
// Under overload, one update therefore reports several changes.
type statusWriters struct {
	client  clientset.Interface
	limiter flowcontrol.RateLimiter
	slots   chan struct{}
	// pods contains the pods that have been handed over. A pod has at most one writer, so its
	// statuses cannot overtake each other.
	//
	// The sync thread accesses pods and apiStatusVersions with podStatusesLock held for reading. All
	// other goroutines must therefore hold that lock for writing.
	pods sets.Set[types.UID]
}

// WithStatusWriters gives the pods with the condition DynamicallyUpdated their own status writers,
// and returns m. m must come from NewManager, and must not have been started. client must not have
// a rate limit. If client is nil, the sync thread sends all statuses.
func WithStatusWriters(m Manager, client clientset.Interface, kubeAPIQPS, kubeAPIBurst int32) Manager {
	if client == nil {
		return m
	}
	// Zero selects the default of client-go, as it does for the kubelet's main client.
	qps := cmp.Or(float32(kubeAPIQPS), rest.DefaultQPS)
	burst := cmp.Or(int(kubeAPIBurst), rest.DefaultBurst)
	m.(*manager).writers = &statusWriters{
		client:  client,
		limiter: flowcontrol.NewTokenBucketRateLimiter(updatesPerCycle*qps, updatesPerCycle*burst),
		slots:   make(chan struct{}, maxStatusWriters),
		pods:    sets.New[types.UID](),
	}
	return m
}

// needsWriter returns true if the feature gate is enabled and the pod has been updated dynamically.
func needsWriter(pod *v1.Pod) bool {
	return kubecontainer.AllocatesPodSpec(pod) && podcontainers.IsDynamicallyUpdated(pod)
}

// handOver returns false if the sync thread must send the status itself. The sync thread must have
// held podStatusesLock since it decided that the pod needs an update. Otherwise, a writer could
// have sent that update in the meantime.
func (m *manager) handOver(ctx context.Context, uid types.UID, status versionedPodStatus) bool {
	if m.writers == nil {
		return false
	}
	if m.writers.pods.Has(uid) {
		return true
	}
	if !status.needsWriter {
		return false
	}
	m.writers.pods.Insert(uid)
	go func() {
		m.handBack(uid, m.writeNewestStatus(ctx, uid))
	}()
	return true
}

// writeNewestStatus returns the version that it tried to send, or zero.
func (m *manager) writeNewestStatus(ctx context.Context, uid types.UID) uint64 {
	logger := klog.FromContext(ctx)
	start := time.Now()
	m.writers.slots <- struct{}{}
	defer func() { <-m.writers.slots }()
	m.writers.limiter.Accept()
	waited := time.Since(start)
	metrics.DynamicPodStatusWaitDuration.Observe(waited.Seconds())

	m.podStatusesLock.RLock()
	status, ok := m.podStatuses[uid]
	m.podStatusesLock.RUnlock()
	if !ok {
		logger.V(4).Info("Pod was removed while its status waited for a writer", "podUID", uid)
		return 0
	}
	logger.V(5).Info("Sync pod status in a writer", "podUID", uid, "version", status.version, "waited", waited)
	m.syncPod(ctx, m.writers.client, uid, status)
	return status.version
}

// handBack returns the pod to the sync thread, which has skipped any status that is newer than the
// attempted version. A failed update waits for the next sync, like that of any other pod.
func (m *manager) handBack(uid types.UID, attempted uint64) {
	m.podStatusesLock.Lock()
	defer m.podStatusesLock.Unlock()
	m.writers.pods.Delete(uid)
	if status, ok := m.podStatuses[uid]; ok && status.version != attempted {
		m.requestSync()
	}
}

// setAPIStatusVersion stores the version that the API server has. Writers call it too.
func (m *manager) setAPIStatusVersion(uid kubetypes.MirrorPodUID, version uint64) {
	m.podStatusesLock.Lock()
	defer m.podStatusesLock.Unlock()
	m.apiStatusVersions[uid] = version
}

// requestSync makes the sync thread look for statuses to send.
func (m *manager) requestSync() {
	select {
	case m.podStatusChannel <- struct{}{}:
	default:
	}
}
