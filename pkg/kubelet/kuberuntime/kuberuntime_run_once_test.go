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
	"testing"

	"github.com/stretchr/testify/assert"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

func TestRestartAllContainersRetainsContainersThatRunOnce(t *testing.T) {
	for name, tc := range map[string]struct {
		hasExited, isRemovedLater, losesSandbox bool
		wantReason                              string
	}{
		"running":                 {wantReason: reasonInterrupted},
		"completed":               {hasExited: true},
		"removed after the reset": {hasExited: true, isRemovedLater: true},
		"the sandbox dies":        {hasExited: true, losesSandbox: true},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, f := startCommand(t, podcontainers.TemporaryLogged)
			f.pod.Spec.RestartPolicy = v1.RestartPolicyNever
			f.pod.Spec.InitContainers = []v1.Container{{Name: "init", Image: "busybox"}}
			if tc.hasExited {
				f.container.State = runtimeapi.ContainerState_CONTAINER_EXITED
			}
			assert.False(t, kubecontainer.AllContainersRestartCleanedUp(f.pod, f.list(tCtx)))

			syncAndWait(tCtx, f.m, f.pod, f.list(tCtx), true)
			if !assert.Len(t, f.list(tCtx).ContainerStatuses, 1) {
				return
			}
			assert.Equal(t, kubecontainer.ContainerStateExited, f.status(tCtx).State)
			assert.Equal(t, tc.wantReason, f.status(tCtx).Reason)
			assert.True(t, kubecontainer.AllContainersRestartCleanedUp(f.pod, f.list(tCtx)))

			if tc.isRemovedLater {
				f.pod.Spec.Containers = f.pod.Spec.Containers[:1]
			}
			status := f.list(tCtx)
			if tc.losesSandbox {
				status.SandboxStatuses[0].State = runtimeapi.PodSandboxState_SANDBOX_NOTREADY
			}
			assert.False(t, HasAnyRegularContainerCreated(f.pod, status))
			actions := f.m.computePodActions(tCtx, f.pod, status, false)
			assert.Equal(t, []int{0}, actions.InitContainersToStart)
			assert.Empty(t, actions.ContainersToStart)
			assert.Equal(t, tc.losesSandbox, actions.CreateSandbox)
		})
	}
}

func TestOnlyContainersThatRunOnceStayStoppedAfterAnUpdate(t *testing.T) {
	for name, tc := range map[string]struct {
		change      func(*v1.Container)
		wantRestart bool
	}{
		"runs once":     {change: func(*v1.Container) {}},
		"not temporary": {change: func(c *v1.Container) { c.Env = nil }, wantRestart: true},
		"OnFailure":     {change: func(c *v1.Container) { c.RestartPolicy = new(v1.ContainerRestartPolicyOnFailure) }, wantRestart: true},
		"has a rule": {wantRestart: true, change: func(c *v1.Container) {
			c.RestartPolicyRules = []v1.ContainerRestartRule{{Action: v1.ContainerRestartRuleActionRestart}}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, f := startCommand(t, podcontainers.TemporaryLogged, func(f *commandFixture) { tc.change(&f.pod.Spec.Containers[1]) })
			f.pod.Spec.Containers[1].Image = "other"
			syncAndWait(tCtx, f.m, f.pod, f.list(tCtx), false)
			assert.Equal(t, kubecontainer.ContainerStateExited, f.status(tCtx).State)
			assert.Equal(t, tc.wantRestart, f.m.pendingRestarts(tCtx.Logger(), f.pod, f.list(tCtx), &v1.PodStatus{}).Has("command"))
		})
	}
}
