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

package pleg

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"k8s.io/apimachinery/pkg/types"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/test/utils/ktesting"
	"k8s.io/utils/clock"
)

// countingRuntime has one pod and counts the calls to GetPod.
type countingRuntime struct {
	kubecontainer.Runtime
	getPodCalls int
	err         error
}

func (r *countingRuntime) GetPod(_ context.Context, uid types.UID) (*kubecontainer.Pod, error) {
	r.getPodCalls++
	pod := &kubecontainer.Pod{ID: uid, Timestamp: time.Now()}
	// Simulate a slow call, during which containers can change.
	time.Sleep(time.Second)
	return pod, nil
}

func (r *countingRuntime) GetPodStatus(_ context.Context, pod *kubecontainer.Pod) (*kubecontainer.PodStatus, error) {
	return &kubecontainer.PodStatus{ID: pod.ID}, r.err
}

func TestRelistServesAllEarlierRequests(t *testing.T) {
	for name, tc := range map[string]struct {
		dynamic    bool
		reinspects bool
		err        error
		want       int
	}{
		"earlier requests":     {dynamic: true, want: 1},
		"pod inspection fails": {dynamic: true, reinspects: true, err: errors.New("failed"), want: 3},
		"gate disabled":        {want: 3},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, tc.dynamic)
			synctest.Test(t, func(t *testing.T) {
				tCtx := ktesting.Init(t)
				runtime := &countingRuntime{err: tc.err}
				pleg := NewGenericPLEG(runtime, make(chan *PodLifecycleEvent, 10), &RelistDuration{RelistPeriod: time.Hour}, kubecontainer.NewCache(), clock.RealClock{}).(*GenericPLEG)
				pleg.globalRelistTimer = pleg.clock.NewTimer(time.Hour)
				if tc.reinspects {
					pleg.RequestReinspect("uid")
				}
				for range 3 {
					pleg.RequestRelist(tCtx.Logger(), "uid")
				}
				time.Sleep(time.Second)
				for range 3 {
					pleg.workerLoopIteration(tCtx)
				}
				assert.Equal(t, tc.want, runtime.getPodCalls, "relists for three requests")

				pleg.RequestRelist(tCtx.Logger(), "uid")
				pleg.workerLoopIteration(tCtx)
				assert.Equal(t, tc.want+1, runtime.getPodCalls, "relists after a later request")
			})
		})
	}
}
