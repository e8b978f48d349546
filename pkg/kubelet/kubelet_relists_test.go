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
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/kubelet/pleg"
)

// detachingPodWorkers become dynamic with their first update, like real ones after an addition.
type detachingPodWorkers struct {
	PodWorkers
	dynamic bool
}

func (w *detachingPodWorkers) UpdatePod(context.Context, UpdatePodOptions) { w.dynamic = true }
func (w *detachingPodWorkers) IsDynamicPod(types.UID) bool                 { return w.dynamic }

type relistCounter struct {
	pleg.PodLifecycleEventGenerator
	requests int
}

func (c *relistCounter) RequestRelist(klog.Logger, types.UID) { c.requests++ }

func TestRelistAfterAllocation(t *testing.T) {
	for name, tc := range map[string]struct {
		dynamic, resizing bool
		wantRelists       int
	}{
		"first addition":  {wantRelists: 1},
		"later addition":  {dynamic: true},
		"during a resize": {dynamic: true, resizing: true, wantRelists: 1},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, true)
			kl := testKubelet.kubelet
			pod := podOfContainers("main")
			kl.podManager.SetPods([]*v1.Pod{pod})
			relists := &relistCounter{}
			kl.pleg = relists
			kl.podWorkers = &detachingPodWorkers{dynamic: tc.dynamic}
			if tc.resizing {
				kl.statusManager.SetPodResizeInProgressCondition(pod.UID, "", "", pod.Generation)
			}

			kl.syncPodNow(tCtx, pod)
			assert.Equal(t, tc.wantRelists, relists.requests)
		})
	}
}
