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
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/heldcommands"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/kubelet/attachments"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/logs"
)

// podWithCommand returns a pod that does not restart, with the containers "main" and "command". The
// second one is temporary.
func podWithCommand() *v1.Pod {
	pod := podOfContainers("main", "command")
	pod.Spec.RestartPolicy = v1.RestartPolicyNever
	pod.Spec.Containers[1].Env = []v1.EnvVar{{Name: podcontainers.TemporaryEnvName, Value: podcontainers.TemporaryAttached}}
	pod.Status.Conditions = []v1.PodCondition{{Type: v1.DynamicallyUpdated, Status: v1.ConditionTrue}}
	return pod
}

func TestPhaseWithTemporaryContainer(t *testing.T) {
	running := &kubecontainer.Status{State: kubecontainer.ContainerStateRunning}
	succeeded := &kubecontainer.Status{State: kubecontainer.ContainerStateExited}
	failed := &kubecontainer.Status{State: kubecontainer.ContainerStateExited, ExitCode: 1}
	onlyMain := func(pod *v1.Pod) { pod.Spec.Containers = pod.Spec.Containers[:1] }
	onlyCommand := func(pod *v1.Pod) { pod.Spec.Containers = pod.Spec.Containers[1:] }

	for name, tc := range map[string]struct {
		main, command *kubecontainer.Status
		isStarting    bool
		change        func(*v1.Pod)
		want          v1.PodPhase
	}{
		"the command runs":               {main: succeeded, command: running, want: v1.PodSucceeded},
		"the command has failed":         {main: succeeded, command: failed, want: v1.PodSucceeded},
		"the command is pulling":         {main: succeeded, isStarting: true, want: v1.PodSucceeded},
		"the command is terminating":     {main: succeeded, command: running, change: onlyMain, want: v1.PodSucceeded},
		"the workload has failed":        {main: failed, isStarting: true, want: v1.PodFailed},
		"the workload runs":              {main: running, command: failed, want: v1.PodRunning},
		"only the command runs":          {command: running, change: onlyCommand, want: v1.PodRunning},
		"only the command is restarting": {command: failed, isStarting: true, change: onlyCommand, want: v1.PodRunning},
		"only the command has failed":    {command: failed, change: onlyCommand, want: v1.PodFailed},
		"the pod lacks the condition": {
			main: succeeded, command: running, change: func(pod *v1.Pod) { pod.Status.Conditions = nil }, want: v1.PodRunning,
		},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, true)
			kl := testKubelet.kubelet
			pod := podWithCommand()
			if tc.change != nil {
				tc.change(pod)
			}
			kl.podManager.AddPod(pod)
			podStatus := &kubecontainer.PodStatus{ID: pod.UID}
			for name, template := range map[string]*kubecontainer.Status{"main": tc.main, "command": tc.command} {
				if template != nil {
					s := *template
					s.Name, s.ID, s.StartedAt, s.Temporary = name, kubecontainer.ContainerID{Type: "test", ID: name}, time.Now(), name == "command"
					podStatus.ContainerStatuses = append(podStatus.ContainerStatuses, &s)
				}
			}
			podStatus = asDynamic(pod, podStatus, nil)
			if tc.isStarting {
				start := &kubecontainer.ContainerOperation{Action: kubecontainer.StartContainer, Name: "command", Temporary: true}
				podStatus.Operations.Run(tCtx, start.Name, start, func(ctx context.Context, _ *kubecontainer.Operation) { <-ctx.Done() })
				defer podStatus.Operations.CancelAllAndWait(kubecontainer.ErrPodStopping)
			}

			got := kl.generateAPIPodStatus(tCtx, pod, podStatus, false)
			assert.Equal(t, tc.want, got.Phase)
			assert.Empty(t, got.Reason)
		})
	}
}

// statusAfterWorkload returns a status in which "main" has succeeded at the given time, and
// "command" has exited at the other.
func statusAfterWorkload(pod *v1.Pod, mainEnd, commandEnd time.Time) *kubecontainer.PodStatus {
	exited := func(name string, at time.Time) *kubecontainer.Status {
		return &kubecontainer.Status{
			Name: name, ID: kubecontainer.ContainerID{Type: "test", ID: name}, Temporary: name == "command",
			State: kubecontainer.ContainerStateExited, StartedAt: at.Add(-time.Second), FinishedAt: at,
		}
	}
	return asDynamic(pod, &kubecontainer.PodStatus{ID: pod.UID, ContainerStatuses: []*kubecontainer.Status{exited("main", mainEnd), exited("command", commandEnd)}}, nil)
}

func TestActiveDeadlineWithSlowCommand(t *testing.T) {
	// The times are in seconds since the pod's start. The deadline is 60.
	for name, tc := range map[string]struct {
		mainEnd, commandEnd int
		isRemoved, restarts bool
		wantReason          string
	}{
		"the command stops after the deadline":  {mainEnd: 50, commandEnd: 80},
		"the command was removed":               {mainEnd: 50, commandEnd: 80, isRemoved: true},
		"the workload exits after the deadline": {mainEnd: 61, commandEnd: 80, wantReason: "DeadlineExceeded"},
		"the workload must restart":             {mainEnd: 50, commandEnd: 80, restarts: true, wantReason: "DeadlineExceeded"},
		"the command has not delayed the pod":   {mainEnd: 50, commandEnd: 40, wantReason: "DeadlineExceeded"},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, true)
			kl := testKubelet.kubelet
			at := func(seconds int) time.Time { return kl.clock.Now().Add(time.Duration(seconds-100) * time.Second) }
			pod := podWithCommand()
			pod.Spec.ActiveDeadlineSeconds = new(int64(60))
			pod.Status.StartTime = new(metav1.NewTime(at(0)))
			if tc.isRemoved {
				pod.Spec.Containers = pod.Spec.Containers[:1]
			}
			if tc.restarts {
				pod.Spec.RestartPolicy = v1.RestartPolicyAlways
			}
			kl.podManager.AddPod(pod)

			got := kl.generateAPIPodStatus(tCtx, pod, statusAfterWorkload(pod, at(tc.mainEnd), at(tc.commandEnd)), true)
			assert.Equal(t, tc.wantReason, got.Reason)
			assert.Equal(t, tc.wantReason == "", got.Phase == v1.PodSucceeded, "the phase is %s", got.Phase)
		})
	}
}

func (*fakeDynamicRuntime) CancelStarts(_ context.Context, podStatus *kubecontainer.PodStatus) kubecontainer.Pod {
	return kubecontainer.ConvertPodStatusToRunningPod("test", podStatus)
}

func TestEvictionWithSlowCommand(t *testing.T) {
	for mainState, want := range map[kubecontainer.State]v1.PodPhase{
		kubecontainer.ContainerStateExited:  v1.PodSucceeded,
		kubecontainer.ContainerStateRunning: v1.PodFailed,
	} {
		t.Run(string(mainState), func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, true)
			kl := testKubelet.kubelet
			pod := podWithCommand()
			kl.podManager.AddPod(pod)
			podStatus := statusAfterWorkload(pod, time.Now().Add(-time.Minute), time.Now())
			podStatus.FindContainerStatusByName("main").State = mainState

			require.NoError(t, kl.SyncTerminatingPod(tCtx, pod, podStatus, nil, func(s *v1.PodStatus) { s.Phase = v1.PodFailed }))
			got, _ := kl.statusManager.GetPodStatus(pod.UID)
			assert.Equal(t, want, got.Phase)
		})
	}
}

func TestSyncWithAllocationThatIsNewerThanItsPod(t *testing.T) {
	_, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	kl.podManager.AddPod(podWithCommand())
	stale := podWithCommand()
	stale.Status.Conditions = nil

	got := kl.withUpdateCondition(stale, asDynamic(stale, statusOfMain(), nil))
	assert.True(t, podcontainers.IsTemporaryAttached(got, "command"))
	assert.Empty(t, stale.Status.Conditions, "the argument is shared with other goroutines")
}

func TestHostsFileOfTemporaryContainer(t *testing.T) {
	tCtx, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	pod := podWithCommand()
	require.NoError(t, kl.makePodDataDirs(pod))
	start := func(container *v1.Container) (hostsFile string) {
		mounts, _, err := makeMounts(tCtx.Logger(), pod, kl.getPodDir(pod.UID), container, "p", "", []string{"10.0.0.1"}, nil, kl.hostutil, kl.subpather, nil, false, nil)
		require.NoError(t, err)
		require.Len(t, mounts, 1)
		return mounts[0].HostPath
	}
	read := func(name string) string {
		content, err := os.ReadFile(name)
		require.NoError(t, err)
		return string(content)
	}
	shared := start(&pod.Spec.Containers[0])
	original := read(shared)
	require.NoError(t, os.WriteFile(shared, []byte("edited"), 0644))

	own := start(&pod.Spec.Containers[1])
	assert.Equal(t, original, read(own))
	assert.Equal(t, "edited", read(shared))

	pod.Spec.Containers = pod.Spec.Containers[:1]
	kl.removeOrphanedContainerDirs(tCtx.Logger(), pod, asDynamic(pod, statusOfMain(), nil))
	assert.NoFileExists(t, own)
}

func TestAttachedContainerWithoutFirstClient(t *testing.T) {
	for name, tc := range map[string]struct {
		command          string
		kubeletRestarted bool
		want             time.Duration
	}{
		"held":                    {command: heldcommands.Path, want: attachments.HeldTimeout},
		"held, after the restart": {command: heldcommands.Path, kubeletRestarted: true, want: attachments.Timeout},
		"not held":                {command: "sleep", want: attachments.Timeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				kl := &Kubelet{podWorkers: &podWorkers{}}
				pod := podWithCommand()
				pod.Spec.Containers[1].Command = []string{tc.command}
				running := &kubecontainer.Status{Name: "command", State: kubecontainer.ContainerStateRunning}
				podStatus := asDynamic(pod, &kubecontainer.PodStatus{ContainerStatuses: []*kubecontainer.Status{running}}, nil)
				if !tc.kubeletRestarted {
					start := &kubecontainer.ContainerOperation{Action: kubecontainer.StartContainer, Name: "command"}
					podStatus.Operations.Run(t.Context(), start.Name, start, func(context.Context, *kubecontainer.Operation) {})
					synctest.Wait()
					podStatus.Operations.Collect(time.Now())
				}

				began := time.Now()
				for len(kl.watchAttachedContainers(klog.Logger{}, pod, podStatus)) == 0 && time.Since(began) < time.Hour {
					time.Sleep(time.Second)
					synctest.Wait()
				}
				assert.Equal(t, tc.want, time.Since(began))
			})
		})
	}
}

func TestSupportsNullDeviceLogs(t *testing.T) {
	allowsDevices := logs.CreateNullDevice(filepath.Join(t.TempDir(), "device")) == nil
	for name, enabled := range map[string]bool{"gate enabled": true, "gate disabled": false} {
		t.Run(name, func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, enabled)
			kl := testKubelet.kubelet
			kl.podLogsDirectory = filepath.Join(t.TempDir(), "pods")

			assert.Equal(t, enabled && allowsDevices, kl.supportsNullDeviceLogs(tCtx.Logger()))
			if enabled {
				left, err := os.ReadDir(kl.podLogsDirectory)
				require.NoError(t, err)
				assert.Empty(t, left)
			}
		})
	}
}
