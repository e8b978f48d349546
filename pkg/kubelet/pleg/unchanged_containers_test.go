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
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// inspectingRuntime returns "fetched" as the reason of each container and as the IP of a sandbox.
type inspectingRuntime struct {
	kubecontainer.Runtime
}

func (inspectingRuntime) GetPodStatus(_ context.Context, pod *kubecontainer.Pod) (*kubecontainer.PodStatus, error) {
	status := &kubecontainer.PodStatus{}
	for _, s := range pod.Sandboxes {
		state := runtimeapi.PodSandboxState_SANDBOX_NOTREADY
		if s.State == kubecontainer.ContainerStateRunning {
			state = runtimeapi.PodSandboxState_SANDBOX_READY
		}
		status.SandboxStatuses = append(status.SandboxStatuses, &runtimeapi.PodSandboxStatus{Id: s.ID.ID, State: state})
		status.IPs = []string{"fetched"}
	}
	for _, c := range pod.Containers {
		status.ContainerStatuses = append(status.ContainerStatuses, &kubecontainer.Status{ID: c.ID, Reason: "fetched"})
	}
	return status, nil
}

func TestGetPodStatusInspectsChanges(t *testing.T) {
	const exited, running, unknown = kubecontainer.ContainerStateExited, kubecontainer.ContainerStateRunning, kubecontainer.ContainerStateUnknown
	// The pod has an original container that keeps running, and a newer one that the case describes.
	for name, tc := range map[string]struct {
		original       bool
		plain          bool
		cached, listed kubecontainer.State
		justExited     bool
		exitCode       int
		reinspect      bool
		sandboxDied    bool
		newSandbox     bool
		// want lists the source of each status: the sandbox, and then the containers.
		want       string
		wantActive int
	}{
		"still running":      {cached: running, listed: running, want: "cached cached cached", wantActive: 2},
		"still exited":       {cached: exited, listed: exited, exitCode: 137, want: "cached cached cached", wantActive: 2},
		"still unknown":      {cached: unknown, listed: unknown, want: "cached cached fetched", wantActive: 2},
		"started":            {cached: unknown, listed: running, want: "cached cached fetched", wantActive: 2},
		"just succeeded":     {cached: exited, listed: exited, justExited: true, want: "cached cached cached", wantActive: 2},
		"just failed":        {cached: exited, listed: exited, justExited: true, exitCode: 137, want: "fetched cached fetched", wantActive: 2},
		"was running":        {cached: running, listed: exited, want: "fetched cached fetched", wantActive: 2},
		"deleted":            {cached: exited, want: "cached cached", wantActive: 1},
		"sandbox died":       {cached: exited, listed: exited, sandboxDied: true, want: "fetched cached cached"},
		"new sandbox":        {cached: exited, listed: exited, newSandbox: true, want: "fetched cached cached"},
		"resized":            {cached: running, listed: running, reinspect: true, want: "fetched fetched fetched"},
		"no added container": {original: true, cached: running, listed: running, want: "cached cached cached", wantActive: 2},
		"not dynamic":        {original: true, plain: true, cached: running, listed: running, want: "fetched fetched fetched"},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			tCtx := ktesting.Init(t)
			now := time.Now()
			main := &kubecontainer.Status{ID: kubecontainer.ContainerID{ID: "main"}, State: running, CreatedAt: now.Add(-time.Hour), Reason: "cached"}
			task := &kubecontainer.Status{ID: kubecontainer.ContainerID{ID: "task"}, State: tc.cached, ExitCode: tc.exitCode, CreatedAt: now.Add(-time.Minute), Reason: "cached"}
			if !tc.original {
				task.Generation = new(int64(2))
			}
			if tc.justExited {
				task.FinishedAt = now
			}
			pleg := newTestGenericPLEGWithRuntimeMock(WithDynamicPods(inspectingRuntime{}, func(types.UID) bool { return !tc.plain }))
			pleg.cache.Set("uid", &kubecontainer.PodStatus{
				TimeStamp:         now,
				IPs:               []string{"cached"},
				SandboxStatuses:   []*runtimeapi.PodSandboxStatus{{Id: "sandbox", State: runtimeapi.PodSandboxState_SANDBOX_READY}},
				ContainerStatuses: []*kubecontainer.Status{task, main},
			}, nil, now)
			sandbox := &kubecontainer.Container{ID: kubecontainer.ContainerID{ID: "sandbox"}, State: running}
			if tc.sandboxDied {
				sandbox.State = exited
			}
			if tc.newSandbox {
				sandbox.ID.ID = "new"
			}
			pod := &kubecontainer.Pod{
				ID:         "uid",
				Sandboxes:  []*kubecontainer.Container{sandbox},
				Containers: []*kubecontainer.Container{{ID: main.ID, State: running, PodSandboxID: "sandbox"}},
			}
			if tc.listed != "" {
				pod.Containers = append(pod.Containers, &kubecontainer.Container{ID: task.ID, State: tc.listed, PodSandboxID: "sandbox"})
			}

			status, err := pleg.getPodStatus(tCtx, pod, tc.reinspect)
			require.NoError(t, err)
			sources := slices.Clone(status.IPs)
			for _, s := range status.ContainerStatuses {
				sources = append(sources, s.Reason)
			}
			assert.Equal(t, tc.want, strings.Join(sources, " "))
			assert.Len(t, status.SandboxStatuses, 1)
			assert.Len(t, status.ActiveContainerStatuses, tc.wantActive)
		})
	}
}
