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
	"errors"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/heldcommands"
	"k8s.io/component-helpers/podcontainers"
	remotecommandserver "k8s.io/cri-streaming/pkg/streaming/remotecommand"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/kubelet/attachments"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
)

var commandID = kubecontainer.ContainerID{Type: "test", ID: "command"}

// podWithRelayedCommand is like podWithCommand, and also returns a status in which "command" runs.
func podWithRelayedCommand() (*v1.Pod, *kubecontainer.PodStatus) {
	pod := podWithCommand()
	pod.Spec.Containers[1].Command = []string{heldcommands.Path}
	pod.Spec.Containers[1].Stdin = true
	running := &kubecontainer.Status{Name: "command", ID: commandID, State: kubecontainer.ContainerStateRunning}
	return pod, asDynamic(pod, &kubecontainer.PodStatus{ContainerStatuses: []*kubecontainer.Status{running}}, nil)
}

// relayRuntime lists the calls that an attach request makes.
type relayRuntime struct {
	attachingRuntime
	fakeDynamicRuntime
	calls      []string
	discardErr error
}

func (r *relayRuntime) GetContainerStatus(context.Context, types.UID, kubecontainer.ContainerID) (*kubecontainer.Status, error) {
	return &kubecontainer.Status{Relayed: true}, nil
}

func (r *relayRuntime) GetAttach(context.Context, kubecontainer.ContainerID, bool, bool, bool, bool) (*url.URL, error) {
	r.calls = append(r.calls, "attach")
	return &url.URL{}, nil
}

func (r *relayRuntime) EnsureLogDiscarded(context.Context, kubecontainer.ContainerID) error {
	r.calls = append(r.calls, "discard")
	return r.discardErr
}

func TestAttachToRelayedContainer(t *testing.T) {
	for name, tc := range map[string]struct {
		change        func(*v1.Pod)
		discardErr    error
		wantRelayed   bool
		wantAbandoned map[string]string
	}{
		"relayed":             {wantRelayed: true},
		"removed":             {change: func(pod *v1.Pod) { pod.Spec.Containers = pod.Spec.Containers[:1] }, wantRelayed: true},
		"the runtime is down": {discardErr: errors.New("unavailable"), wantRelayed: true},
		"the output is logged": {
			discardErr: kubecontainer.ErrOutputLogged, wantRelayed: true,
			wantAbandoned: map[string]string{"command": "Container command cannot accept a client: failed to discard the container's log"},
		},
		"stdinOnce":   {change: func(pod *v1.Pod) { pod.Spec.Containers[1].StdinOnce = true }},
		"no stdin":    {change: func(pod *v1.Pod) { pod.Spec.Containers[1].Stdin = false }},
		"not held":    {change: func(pod *v1.Pod) { pod.Spec.Containers[1].Command = []string{"sh"} }},
		"logged":      {change: func(pod *v1.Pod) { pod.Spec.Containers[1].Env[0].Value = podcontainers.TemporaryLogged }},
		"a plain pod": {change: func(pod *v1.Pod) { pod.Status.Conditions = nil }},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, true)
			kl := testKubelet.kubelet
			pod, podStatus := podWithRelayedCommand()
			if tc.change != nil {
				tc.change(pod)
			}
			kl.podManager.AddPod(pod)
			testKubelet.fakeRuntime.PodList = []*containertest.FakePod{{Pod: &kubecontainer.Pod{
				ID: pod.UID, Name: pod.Name, Namespace: pod.Namespace, Containers: []*kubecontainer.Container{{Name: "command", ID: commandID}},
			}}}
			runtime := &relayRuntime{attachingRuntime: attachingRuntime{FakeRuntime: testKubelet.fakeRuntime}, discardErr: tc.discardErr}
			kl.containerRuntime, kl.streamingRuntime, kl.dynamicRuntime = runtime, runtime, runtime
			kl.watchAttachedContainers(tCtx.Logger(), pod, podStatus)
			defer kl.attachments.RemovePod(pod.UID)

			ctx, stream := attachments.NewStream(tCtx)
			location, err := kl.GetAttach(ctx, kubecontainer.GetPodFullName(pod), pod.UID, "command", remotecommandserver.Options{})
			require.ErrorIs(t, err, tc.discardErr)
			assert.Equal(t, err == nil, location != nil)
			if tc.wantRelayed {
				assert.Equal(t, []string{"attach", "discard"}, runtime.calls)
				assert.NotNil(t, stream.Transport(), "the next request must be able to close this one")
			} else {
				assert.Equal(t, []string{"attach"}, runtime.calls)
				assert.Nil(t, stream.Transport())
			}
			if abandoned := kl.watchAttachedContainers(tCtx.Logger(), pod, podStatus); tc.wantAbandoned == nil {
				assert.Empty(t, abandoned)
			} else {
				assert.Equal(t, tc.wantAbandoned, abandoned)
			}
		})
	}
}

func TestAttachedContainerWhileRuntimeIsDown(t *testing.T) {
	for stdinOnce, want := range map[bool]time.Duration{
		false: attachments.Timeout + attachments.ReconnectTimeout,
		true:  attachments.Timeout,
	} {
		synctest.Test(t, func(t *testing.T) {
			kl := &Kubelet{podWorkers: &podWorkers{}, containerRuntime: &containertest.FakeRuntime{StatusErr: errors.New("unavailable")}}
			pod, podStatus := podWithRelayedCommand()
			pod.Spec.Containers[1].StdinOnce = stdinOnce

			began := time.Now()
			for len(kl.watchAttachedContainers(klog.Logger{}, pod, podStatus)) == 0 && time.Since(began) < time.Hour {
				kl.updateRuntimeUp(klog.NewContext(t.Context(), klog.Logger{}))
				time.Sleep(runtimeStatusPeriod)
				synctest.Wait()
			}
			assert.Equal(t, want, time.Since(began), "stdinOnce: %v", stdinOnce)
		})
	}
}
