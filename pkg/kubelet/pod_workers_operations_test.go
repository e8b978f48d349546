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

package kubelet

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/operations"
	"k8s.io/utils/clock"
)

// While a dynamic pod syncs, its PLEG events are dropped, so the worker must find changes itself.
func TestWorkerSeesRuntimeChangesDuringSync(t *testing.T) {
	for name, changed := range map[string]bool{"same status": false, "newer status": true} {
		t.Run(name, func(t *testing.T) {
			work := &podWork{operations: operations.NewTracker[*kubecontainer.ContainerOperation](func() {}), statusTime: time.Now()}
			status := &podSyncStatus{operations: work.operations, working: true, activeUpdate: &UpdatePodOptions{Pod: &v1.Pod{}}}
			cache := kubecontainer.NewCache()
			p := &podWorkers{podCache: cache, clock: clock.RealClock{}, podSyncStatuses: map[types.UID]*podSyncStatus{"uid": status}}
			assert.False(t, p.WillSeeRuntimeChanges("uid"), "before the pod is dynamic")
			work.operations.Detach()
			assert.True(t, p.WillSeeRuntimeChanges("uid"), "during the sync")

			listedAt := work.statusTime
			if changed {
				listedAt = listedAt.Add(time.Millisecond)
			}
			cache.Set("uid", &kubecontainer.PodStatus{TimeStamp: listedAt}, nil, listedAt)
			status.working = false
			assert.False(t, p.WillSeeRuntimeChanges("uid"), "after the sync")
			p.syncIfRuntimeChanged("uid", work)
			assert.Equal(t, changed, status.pendingUpdate != nil, "another sync")
		})
	}
}
