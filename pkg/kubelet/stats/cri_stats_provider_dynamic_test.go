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

package stats

import (
	"testing"

	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	critest "k8s.io/cri-api/pkg/apis/testing"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func TestDynamicPodStatsOmitEarlierAttempts(t *testing.T) {
	sandbox := makeFakePodSandbox("pod", "uid", "ns", false)
	exited := makeFakeContainer(sandbox, "main", 0, true)
	running := makeFakeContainer(sandbox, "main", 1, false)
	exitedStats := makeFakeContainerStatsStrictlyFromCRI(1, exited, "")
	exitedStats.Memory = nil
	runtime := critest.NewFakeRuntimeService()
	runtime.SetFakeContainers([]*critest.FakeContainer{exited, running})
	runtime.SetFakeContainerStats([]*runtimeapi.ContainerStats{exitedStats, makeFakeContainerStatsStrictlyFromCRI(2, running, "")})
	provider := newCRIStatsProvider(nil, nil, runtime, nil, nil, false, false, fakeContainerStatsProvider{podStats: &statsapi.PodStats{}})
	podStatus := &kubecontainer.PodStatus{
		SandboxStatuses:   []*runtimeapi.PodSandboxStatus{&sandbox.PodSandboxStatus},
		ContainerStatuses: []*kubecontainer.Status{{Name: "main", ID: kubecontainer.ContainerID{ID: running.Id}}},
	}
	podStatus.Dynamic = true

	stats, err := provider.PodCPUAndMemoryStats(ktesting.Init(t), &v1.Pod{}, podStatus)
	require.NoError(t, err)
	require.Len(t, stats.Containers, 1)
	require.NotNil(t, stats.Containers[0].Memory.UsageBytes)
}
