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
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
)

func TestSyncWithoutNetworkPlugin(t *testing.T) {
	for name, tc := range map[string]struct {
		dynamic   bool
		sandbox   runtimeapi.PodSandboxState
		wantError bool
	}{
		"dynamic pod with a sandbox":    {dynamic: true, sandbox: runtimeapi.PodSandboxState_SANDBOX_READY},
		"dynamic pod without a sandbox": {dynamic: true, sandbox: runtimeapi.PodSandboxState_SANDBOX_NOTREADY, wantError: true},
		"other pod with a sandbox":      {sandbox: runtimeapi.PodSandboxState_SANDBOX_READY, wantError: true},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, true)
			kl := testKubelet.kubelet
			kl.runtimeState.setNetworkState(errors.New("no CNI"))
			pod := podOfContainers("main")
			kl.podManager.SetPods([]*v1.Pod{pod})
			podStatus := statusOfMain()
			podStatus.SandboxStatuses = []*runtimeapi.PodSandboxStatus{{
				Metadata: &runtimeapi.PodSandboxMetadata{}, State: tc.sandbox, Network: &runtimeapi.PodSandboxNetworkStatus{Ip: "10.0.0.1"},
			}}
			if tc.dynamic {
				podStatus = asDynamic(pod, podStatus, nil)
			}

			_, _, err := kl.SyncPod(tCtx, kubetypes.SyncPodUpdate, pod, nil, podStatus)

			if tc.wantError {
				require.ErrorContains(t, err, NetworkNotReadyErrorMsg)
			} else {
				require.NoError(t, err)
			}
		})
	}
}

func TestSyncPodReportsPodCgroupErrorAsFailedResize(t *testing.T) {
	tCtx, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	kl.dynamicRuntime = &fakeDynamicRuntime{podCgroupError: errors.New("the cgroup is read-only")}
	pod := podOfContainers("main")
	kl.podManager.SetPods([]*v1.Pod{pod})

	_, _, err := kl.SyncPod(tCtx, kubetypes.SyncPodUpdate, pod, nil, asDynamic(pod, statusOfMain(), nil))

	require.ErrorContains(t, err, kubecontainer.ErrResizePodInPlace.Error())
	conditions := kl.statusManager.GetPodResizeConditions(pod.UID)
	require.Len(t, conditions, 1)
	require.Equal(t, v1.PodResizeInProgress, conditions[0].Type)
	require.Equal(t, v1.PodReasonError, conditions[0].Reason)
	require.Equal(t, "the cgroup is read-only", conditions[0].Message)
}
