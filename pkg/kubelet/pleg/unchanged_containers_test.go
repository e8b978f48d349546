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

func TestGetPodStatusInspectsChangedContainers(t *testing.T) {
	const exited, running, unknown = kubecontainer.ContainerStateExited, kubecontainer.ContainerStateRunning, kubecontainer.ContainerStateUnknown
	// The pod has an original container that keeps running, and a newer one that the case describes.
	for name, tc := range map[string]struct {
		original       bool
		cached, listed kubecontainer.State
		justExited     bool
		reinspect      bool
		sandbox        runtimeapi.PodSandboxState
		want           []string
		wantActive     int
	}{
		"still running":      {cached: running, listed: running, want: []string{"cached", "cached"}, wantActive: 2},
		"still exited":       {cached: exited, listed: exited, want: []string{"cached", "cached"}, wantActive: 2},
		"still unknown":      {cached: unknown, listed: unknown, want: []string{"cached", "fetched"}, wantActive: 1},
		"just exited":        {cached: exited, listed: exited, justExited: true, want: []string{"cached", "fetched"}, wantActive: 1},
		"was running":        {cached: running, listed: exited, want: []string{"cached", "fetched"}, wantActive: 1},
		"deleted":            {cached: exited, want: []string{"cached"}, wantActive: 1},
		"sandbox died":       {cached: exited, listed: exited, sandbox: runtimeapi.PodSandboxState_SANDBOX_NOTREADY, want: []string{"cached", "cached"}},
		"resized":            {cached: running, listed: running, reinspect: true, want: []string{"fetched", "fetched"}},
		"no added container": {original: true, cached: running, listed: running, want: []string{"fetched", "fetched"}},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			tCtx := ktesting.Init(t)
			now := time.Now()
			main := &kubecontainer.Status{ID: kubecontainer.ContainerID{ID: "main"}, State: running, CreatedAt: now.Add(-time.Hour), Reason: "cached"}
			task := &kubecontainer.Status{ID: kubecontainer.ContainerID{ID: "task"}, State: tc.cached, CreatedAt: now.Add(-time.Minute), Reason: "cached"}
			if !tc.original {
				task.Generation = new(int64(2))
			}
			if tc.justExited {
				task.FinishedAt = now
			}
			pleg := newTestGenericPLEGWithRuntimeMock(inspectingRuntime{sandbox: tc.sandbox})
			pleg.cache.Set("uid", &kubecontainer.PodStatus{TimeStamp: now, ContainerStatuses: []*kubecontainer.Status{task, main}}, nil, now)
			pod := &kubecontainer.Pod{ID: "uid", Containers: []*kubecontainer.Container{{ID: main.ID, State: running, PodSandboxID: "sandbox"}}}
			if tc.listed != "" {
				pod.Containers = append(pod.Containers, &kubecontainer.Container{ID: task.ID, State: tc.listed, PodSandboxID: "sandbox"})
			}

			status, err := pleg.getPodStatus(tCtx, pod, tc.reinspect)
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
