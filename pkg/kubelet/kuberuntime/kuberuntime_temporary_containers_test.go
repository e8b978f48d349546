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
	"bytes"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/heldcommands"
	"k8s.io/component-helpers/podcontainers"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	apitest "k8s.io/cri-api/pkg/apis/testing"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/logs"
	"k8s.io/kubernetes/pkg/kubelet/operations"
	proberesults "k8s.io/kubernetes/pkg/kubelet/prober/results"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// symlinkCounter is the real file system, but only counts legacy log symlinks.
type symlinkCounter struct {
	kubecontainer.RealOS
	count int
}

func (c *symlinkCounter) Symlink(_, _ string) error {
	c.count++
	return nil
}

// commandFixture is a pod with a running added container named "command".
type commandFixture struct {
	m         *kubeGenericRuntimeManager
	pod       *v1.Pod
	ops       *kubecontainer.Operations
	container *apitest.FakeContainer
	symlinks  *symlinkCounter
	logPath   string
}

// startCommand starts the container with the value for podcontainers.TemporaryEnvName.
func startCommand(t *testing.T, value string, options ...func(*commandFixture)) (ktesting.TContext, *commandFixture) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := ktesting.Init(t)
	runtime, _, m, err := createTestRuntimeManager(tCtx)
	require.NoError(t, err)
	pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "main", Image: "busybox"}})
	makeAndSetFakePod(tCtx, m, runtime, pod)
	f := &commandFixture{m: m, pod: pod, ops: operations.NewTracker[*kubecontainer.ContainerOperation](func() {}), symlinks: &symlinkCounter{}}
	m.runtimeHelper = &fakeStopHelper{RuntimeHelper: m.runtimeHelper, dir: t.TempDir()}
	m.osInterface = f.symlinks
	m.podLogsDirectory = t.TempDir()

	pod.Status.Conditions = []v1.PodCondition{{Type: v1.DynamicallyUpdated}}
	pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{
		Name:                     "command",
		Image:                    "busybox",
		Env:                      []v1.EnvVar{{Name: podcontainers.TemporaryEnvName, Value: value}},
		RestartPolicy:            new(v1.ContainerRestartPolicyNever),
		TerminationMessagePolicy: v1.TerminationMessageFallbackToLogsOnError,
	})
	for _, option := range options {
		option(f)
	}
	syncAndWait(tCtx, m, pod, f.list(tCtx), false)
	f.container = runtime.Containers[f.status(tCtx).ID.ID]
	f.logPath = filepath.Join(BuildContainerLogsDirectory(m.podLogsDirectory, "ns", "pod", "uid", "command"), "0.log")
	f.container.LogPath = f.logPath
	return tCtx, f
}

func (f *commandFixture) list(tCtx ktesting.TContext) *kubecontainer.PodStatus {
	return listDynamicPod(tCtx, f.m, f.pod, map[string]int64{"command": 2}, f.ops)
}

func (f *commandFixture) status(tCtx ktesting.TContext) *kubecontainer.Status {
	status := f.list(tCtx).FindContainerStatusByName("command")
	require.NotNil(tCtx, status)
	return status
}

func TestLogOfAttachedContainerIsNullDevice(t *testing.T) {
	if err := logs.CreateNullDevice(filepath.Join(t.TempDir(), "device")); err != nil {
		t.Skipf("The test needs to create a device: %v", err)
	}
	_, f := startCommand(t, podcontainers.TemporaryAttached)

	info, err := os.Lstat(f.logPath)
	require.NoError(t, err)
	assert.Equal(t, fs.ModeDevice|fs.ModeCharDevice, info.Mode().Type())
	assert.Zero(t, f.symlinks.count)
	restartCount, err := calcRestartCountByLogDir(filepath.Dir(f.logPath))
	require.NoError(t, err)
	assert.Zero(t, restartCount)
}

func TestStatusIdentifiesRelayedContainer(t *testing.T) {
	installHoldBinary(t)
	for _, stdinOnce := range []bool{false, true} {
		tCtx, f := startCommand(t, podcontainers.TemporaryAttached, func(f *commandFixture) {
			command := &f.pod.Spec.Containers[1]
			command.Command, command.Stdin, command.StdinOnce = []string{heldcommands.Path, "sh"}, true, stdinOnce
		})
		assert.Equal(t, !stdinOnce, f.status(tCtx).Relayed)
	}
}

func TestOutputOfTemporaryContainerInOrdinaryFile(t *testing.T) {
	for value, want := range map[string]string{podcontainers.TemporaryAttached: "", podcontainers.TemporaryLogged: "secret\n"} {
		t.Run(value, func(t *testing.T) {
			tCtx, f := startCommand(t, value)
			// The runtime creates this file if the node does not allow the device.
			require.NoError(t, os.RemoveAll(f.logPath))
			require.NoError(t, os.WriteFile(f.logPath, []byte("2026-01-01T00:00:00Z stdout F secret\n"), 0600))
			f.container.State, f.container.ExitCode = runtimeapi.ContainerState_CONTAINER_EXITED, 1
			status := f.status(tCtx)
			// The log must stay empty after the container's removal.
			f.pod.Spec.Containers = f.pod.Spec.Containers[:1]

			var output bytes.Buffer
			require.NoError(t, f.m.GetContainerLogs(tCtx, f.pod, status.ID, &v1.PodLogOptions{}, &output, &output))
			assert.Equal(t, want, output.String())
			assert.Equal(t, want, status.Message)
			assert.True(t, status.Temporary)
		})
	}
}

func TestInterruptedReason(t *testing.T) {
	killPod := func(tCtx ktesting.TContext, f *commandFixture) {
		require.NoError(tCtx, f.m.KillPod(tCtx, f.pod, f.m.CancelStarts(tCtx, f.list(tCtx)), nil))
	}
	for name, tc := range map[string]struct {
		value string
		stop  func(ktesting.TContext, *commandFixture)
		want  string
	}{
		"the pod terminates":             {value: podcontainers.TemporaryLogged, stop: killPod, want: reasonInterrupted},
		"the container is not temporary": {stop: killPod},
		"a sync stops the sandbox of a completed workload": {value: podcontainers.TemporaryLogged, want: reasonInterrupted, stop: func(tCtx ktesting.TContext, f *commandFixture) {
			f.pod.Spec.RestartPolicy = v1.RestartPolicyOnFailure
			f.pod.Spec.Containers[1].RestartPolicy = nil
			status := f.list(tCtx)
			status.FindContainerStatusByName("main").State = kubecontainer.ContainerStateExited
			syncAndWait(tCtx, f.m, f.pod, status, false)
			assert.Empty(tCtx, f.m.pendingRestarts(tCtx.Logger(), f.pod, f.list(tCtx), &v1.PodStatus{}))
		}},
		"the command exits on its own": {value: podcontainers.TemporaryAttached, stop: func(tCtx ktesting.TContext, f *commandFixture) {
			f.container.State = runtimeapi.ContainerState_CONTAINER_EXITED
			killPod(tCtx, f)
		}},
		"the client is gone": {value: podcontainers.TemporaryAttached, want: reasonInterrupted, stop: func(tCtx ktesting.TContext, f *commandFixture) {
			status := f.list(tCtx)
			status.Abandoned = map[string]string{"command": "no client"}
			syncAndWait(tCtx, f.m, f.pod, status, false)
		}},
		"the liveness probe fails": {value: podcontainers.TemporaryLogged, want: reasonInterrupted, stop: func(tCtx ktesting.TContext, f *commandFixture) {
			f.m.livenessManager.Set(f.status(tCtx).ID, proberesults.Failure, f.pod)
			syncAndWait(tCtx, f.m, f.pod, f.list(tCtx), false)
		}},
		"the startup probe fails": {value: podcontainers.TemporaryLogged, want: reasonInterrupted, stop: func(tCtx ktesting.TContext, f *commandFixture) {
			f.m.startupManager.Set(f.status(tCtx).ID, proberesults.Failure, f.pod)
			syncAndWait(tCtx, f.m, f.pod, f.list(tCtx), false)
		}},
		"the image is updated": {value: podcontainers.TemporaryLogged, want: reasonInterrupted, stop: func(tCtx ktesting.TContext, f *commandFixture) {
			f.pod.Spec.Containers[1].Image = "other"
			syncAndWait(tCtx, f.m, f.pod, f.list(tCtx), false)
		}},
		"a resize needs a restart": {value: podcontainers.TemporaryLogged, want: reasonInterrupted, stop: func(tCtx ktesting.TContext, f *commandFixture) {
			command := &f.pod.Spec.Containers[1]
			command.ResizePolicy = []v1.ContainerResizePolicy{{ResourceName: v1.ResourceMemory, RestartPolicy: v1.RestartContainer}}
			command.Resources.Limits = v1.ResourceList{v1.ResourceMemory: resource.MustParse("100Mi")}
			syncAndWait(tCtx, f.m, f.pod, f.list(tCtx), false)
		}},
		"the sandbox dies": {value: podcontainers.TemporaryLogged, want: reasonInterrupted, stop: func(tCtx ktesting.TContext, f *commandFixture) {
			status := f.list(tCtx)
			status.SandboxStatuses[0].State = runtimeapi.PodSandboxState_SANDBOX_NOTREADY
			f.pod.Spec.RestartPolicy = v1.RestartPolicyNever
			syncAndWait(tCtx, f.m, f.pod, status, false)
		}},
		"the next kubelet does not resume the stop": {value: podcontainers.TemporaryLogged, want: reasonInterrupted, stop: func(tCtx ktesting.TContext, f *commandFixture) {
			killPod(tCtx, f)
			f.container.State = runtimeapi.ContainerState_CONTAINER_RUNNING
			status := f.list(tCtx)
			f.m.clearStaleStopCheckpoints(tCtx.Logger(), f.pod, status, &podActions{})
			f.container.State = runtimeapi.ContainerState_CONTAINER_EXITED
		}},
	} {
		for _, disk := range []string{"writable", "unwritable"} {
			t.Run(name+"/"+disk, func(t *testing.T) {
				tCtx, f := startCommand(t, tc.value)
				if disk == "unwritable" {
					blockStopCheckpoint(t, f.m.stopCheckpointPath(f.pod, "command"))
				}
				tc.stop(tCtx, f)
				status := f.status(tCtx)
				assert.Equal(t, kubecontainer.ContainerStateExited, status.State)
				assert.Equal(t, tc.want, status.Reason)
			})
		}
	}
}

func TestCommandDoesNotKeepSidecarsRunning(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	// The pod has a running sidecar. foo1 and foo2 have succeeded, and foo3 is a running command.
	for name, tc := range map[string]struct {
		change      func(*v1.Pod, *kubecontainer.PodStatus)
		starting    string
		wantKillPod bool
	}{
		"the command runs":       {wantKillPod: true},
		"the command is pulling": {starting: "foo3", wantKillPod: true},
		"the command cannot start": {wantKillPod: true, change: func(_ *v1.Pod, s *kubecontainer.PodStatus) {
			s.ContainerStatuses[2].State = kubecontainer.ContainerStateCreated
		}},
		"the command was removed": {wantKillPod: true, change: func(pod *v1.Pod, _ *kubecontainer.PodStatus) {
			pod.Spec.Containers = pod.Spec.Containers[:2]
		}},
		"the sandbox has died": {wantKillPod: true, change: func(_ *v1.Pod, s *kubecontainer.PodStatus) {
			s.SandboxStatuses[0].State = runtimeapi.PodSandboxState_SANDBOX_NOTREADY
		}},
		"the workload runs": {change: func(_ *v1.Pod, s *kubecontainer.PodStatus) {
			s.ContainerStatuses[0].State = kubecontainer.ContainerStateRunning
		}},
		"the workload must restart": {change: func(_ *v1.Pod, s *kubecontainer.PodStatus) { s.ContainerStatuses[0].ExitCode = 1 }},
		"the workload is starting":  {starting: "foo1"},
		"the workload is terminating": {change: func(pod *v1.Pod, s *kubecontainer.PodStatus) {
			pod.Spec.Containers = pod.Spec.Containers[1:]
			s.ContainerStatuses[0].State = kubecontainer.ContainerStateRunning
		}},
		"the command is the workload": {change: func(pod *v1.Pod, _ *kubecontainer.PodStatus) { pod.Spec.Containers = pod.Spec.Containers[2:] }},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx := ktesting.Init(t)
			_, _, m, err := createTestRuntimeManager(tCtx)
			require.NoError(t, err)
			pod, status := makeBasePodAndStatus()
			pod.Spec.RestartPolicy = v1.RestartPolicyOnFailure
			pod.Status.Conditions = []v1.PodCondition{{Type: v1.DynamicallyUpdated, Status: v1.ConditionTrue}}
			pod.Spec.Containers[2].Env = []v1.EnvVar{{Name: podcontainers.TemporaryEnvName, Value: podcontainers.TemporaryLogged}}
			pod.Spec.InitContainers = []v1.Container{{Name: "sidecar", Image: "busybox", RestartPolicy: new(v1.ContainerRestartPolicyAlways)}}
			status.ContainerStatuses[0].State = kubecontainer.ContainerStateExited
			status.ContainerStatuses[1].State = kubecontainer.ContainerStateExited
			status.ContainerStatuses[2].Temporary = true
			status.ContainerStatuses = append(status.ContainerStatuses, &kubecontainer.Status{
				ID: kubecontainer.ContainerID{ID: "sidecar"}, Name: "sidecar", State: kubecontainer.ContainerStateRunning,
				Hash: kubecontainer.HashContainer(&pod.Spec.InitContainers[0]),
			})
			status.ActiveContainerStatuses = status.ContainerStatuses
			if tc.change != nil {
				tc.change(pod, status)
			}
			ops := operations.NewTracker[*kubecontainer.ContainerOperation](func() {})
			defer ops.CancelAllAndWait(kubecontainer.ErrPodStopping)
			if tc.starting != "" {
				start := newOperation(kubecontainer.StartContainer, tc.starting, kubecontainer.ContainerID{})
				ops.Run(tCtx, start.Name, start, func(ctx context.Context, _ *kubecontainer.Operation) { <-ctx.Done() })
			}
			status = status.WithAllocation(pod, nil, ops)
			status.Dynamic = true

			actions := m.computePodActions(tCtx, pod, status, false)
			assert.Equal(t, tc.wantKillPod, actions.KillPod, "KillPod")
			assert.False(t, actions.CreateSandbox, "CreateSandbox")
		})
	}
}
