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

package kuberuntime

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	internalapi "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/klog/v2"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// sandboxResizer counts the calls of UpdatePodSandboxResources, and answers them with err.
type sandboxResizer struct {
	internalapi.RuntimeService
	err   error
	calls int
}

func (r *sandboxResizer) UpdatePodSandboxResources(context.Context, *runtimeapi.UpdatePodSandboxResourcesRequest) (*runtimeapi.UpdatePodSandboxResourcesResponse, error) {
	r.calls++
	return nil, r.err
}

// countingPodCgroup is a pod cgroup that counts its writes.
type countingPodCgroup struct {
	cm.PodContainerManager
	writes int
}

func (*countingPodCgroup) Exists(*v1.Pod) bool { return true }
func (c *countingPodCgroup) SetPodCgroupConfig(klog.Logger, *v1.Pod, *cm.ResourceConfig) error {
	c.writes++
	return nil
}

type singleCgroupManager struct {
	cm.ContainerManager
	cgroup cm.PodContainerManager
}

func (m singleCgroupManager) NewPodContainerManager() cm.PodContainerManager { return m.cgroup }

func TestSyncPodCgroupNotifiesRuntime(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	const updates = 3
	for name, tc := range map[string]struct {
		err                   error
		wantCalls, wantWrites int
	}{
		"implemented":    {wantCalls: updates, wantWrites: updates},
		"containerd 1.7": {err: grpcstatus.Error(codes.Unimplemented, "unknown method"), wantCalls: 1, wantWrites: updates},
		"containerd 2.2": {err: grpcstatus.Error(codes.Unknown, "not implemented yet"), wantCalls: 1, wantWrites: updates},
		"runtime down":   {err: grpcstatus.Error(codes.Unavailable, "connection refused"), wantCalls: updates},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx := ktesting.Init(t)
			runtime, _, m, err := createTestRuntimeManager(tCtx)
			require.NoError(t, err)
			pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "main"}})
			makeAndSetFakePod(tCtx, m, runtime, pod)
			runtimePod, err := m.GetPod(tCtx, pod.UID)
			require.NoError(t, err)
			status, err := m.GetPodStatus(tCtx, runtimePod)
			require.NoError(t, err)
			resizer, cgroup := &sandboxResizer{RuntimeService: runtime, err: tc.err}, &countingPodCgroup{}
			m.runtimeService = resizer
			m.containerManager = singleCgroupManager{m.containerManager, cgroup}

			for i := range int64(updates) {
				pod.Spec.Containers[0].Resources.Requests = v1.ResourceList{v1.ResourceCPU: *resource.NewQuantity(i+1, resource.DecimalSI)}
				err := m.syncPodCgroup(tCtx, pod, status, &pod.Status)
				assert.Equal(t, tc.wantWrites == 0, err != nil, "error: %v", err)
			}
			assert.Equal(t, tc.wantCalls, resizer.calls)
			assert.Equal(t, tc.wantWrites, cgroup.writes)

			// The resize of any other pod always makes the call.
			_ = m.updatePodSandboxResources(tCtx, "sandbox", pod, m.podCgroupFor(tCtx.Logger(), pod))
			assert.Equal(t, tc.wantCalls+1, resizer.calls)
		})
	}
}
