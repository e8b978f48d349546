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
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// inspectingRuntime returns a status with the reason "fetched" for each container.
type inspectingRuntime struct {
	kubecontainer.Runtime
	sandbox runtimeapi.PodSandboxState
}

func (r inspectingRuntime) GetPodStatus(_ context.Context, pod *kubecontainer.Pod) (*kubecontainer.PodStatus, error) {
	status := &kubecontainer.PodStatus{SandboxStatuses: []*runtimeapi.PodSandboxStatus{{Id: "sandbox", State: r.sandbox}}}
	for _, c := range pod.Containers {
		status.ContainerStatuses = append(status.ContainerStatuses, &kubecontainer.Status{ID: c.ID, Reason: "fetched"})
	}
	return status, nil
}

func TestGetPodStatusReusesFinalStatuses(t *testing.T) {
	const exited, running = kubecontainer.ContainerStateExited, kubecontainer.ContainerStateRunning
	for name, tc := range map[string]struct {
		generation  int64
		cachedState kubecontainer.State
		age         time.Duration
		deleted     bool
		sandbox     runtimeapi.PodSandboxState
		want        []string
		wantActive  int
	}{
		"exited":             {generation: 2, cachedState: exited, age: time.Second, want: []string{"cached", "fetched"}, wantActive: 1},
		"sandbox died":       {generation: 2, cachedState: exited, age: time.Second, sandbox: runtimeapi.PodSandboxState_SANDBOX_NOTREADY, want: []string{"cached", "fetched"}},
		"just exited":        {generation: 2, cachedState: exited, age: time.Millisecond, want: []string{"fetched", "fetched"}},
		"was running":        {generation: 2, cachedState: running, age: time.Second, want: []string{"fetched", "fetched"}},
		"original container": {cachedState: exited, age: time.Second, want: []string{"fetched", "fetched"}},
		"deleted":            {generation: 2, cachedState: exited, age: time.Second, deleted: true, want: []string{"fetched"}},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			tCtx := ktesting.Init(t)
			now := time.Now()
			id := kubecontainer.ContainerID{ID: "task"}
			pleg := newTestGenericPLEGWithRuntimeMock(inspectingRuntime{sandbox: tc.sandbox})
			pleg.cache.Set("uid", &kubecontainer.PodStatus{TimeStamp: now, ContainerStatuses: []*kubecontainer.Status{
				{ID: id, Generation: &tc.generation, State: tc.cachedState, CreatedAt: now, FinishedAt: now.Add(-tc.age), Reason: "cached"},
			}}, nil, now)
			pod := &kubecontainer.Pod{ID: "uid", Containers: []*kubecontainer.Container{{ID: kubecontainer.ContainerID{ID: "main"}, State: running}}}
			if !tc.deleted {
				pod.Containers = append(pod.Containers, &kubecontainer.Container{ID: id, State: exited, PodSandboxID: "sandbox"})
			}

			status, err := pleg.getPodStatus(tCtx, pod)
			require.NoError(t, err)
			var reasons []string
			for _, s := range status.ContainerStatuses {
				reasons = append(reasons, s.Reason)
			}
			assert.Equal(t, tc.want, reasons)
			assert.Len(t, status.ActiveContainerStatuses, tc.wantActive)
		})
	}
}
