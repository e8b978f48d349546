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

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

func TestAdditionDoesNotReviveCompletedPod(t *testing.T) {
	for name, tc := range map[string]struct {
		terminated bool
		want       v1.PodPhase
	}{
		"the previous kubelet has terminated the pod": {terminated: true, want: v1.PodFailed},
		"the node rebooted during the update":         {want: v1.PodRunning},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, true)
			kl := testKubelet.kubelet
			pod := podOfContainers("main")
			pod.Spec.RestartPolicy = v1.RestartPolicyOnFailure
			exited := statusOfMain()
			exited.ContainerStatuses[0].State = kubecontainer.ContainerStateExited
			kl.podManager.SetPods([]*v1.Pod{pod})
			require.NoError(t, kl.makePodDataDirs(pod))
			if tc.terminated {
				require.NoError(t, kl.SyncTerminatingPod(tCtx, pod, exited, nil, nil))
			}

			// A restart loses the status, which the API server has not received.
			kl.statusManager.RemoveOrphanedStatuses(tCtx.Logger(), nil)
			pod = podOfContainers("main", "added")
			pod.Spec.RestartPolicy = v1.RestartPolicyOnFailure
			kl.podManager.SetPods([]*v1.Pod{pod})
			got := kl.generateAPIPodStatus(tCtx, pod, asDynamic(pod, exited, map[string]int64{"added": 2}), false)
			assert.Equal(t, tc.want, got.Phase)
		})
	}
}
