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
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	internalapi "k8s.io/cri-api/pkg/apis"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// timeoutRecorder records the timeout of the last stop of one container.
type timeoutRecorder struct {
	internalapi.RuntimeService
	id      string
	timeout atomic.Int64
}

func (r *timeoutRecorder) StopContainer(ctx context.Context, id string, timeout int64) error {
	if id == r.id {
		r.timeout.Store(timeout)
	}
	return r.RuntimeService.StopContainer(ctx, id, timeout)
}

func TestGracePeriodOfTerminal(t *testing.T) {
	const gracePeriod = 3600
	for name, tc := range map[string]struct {
		noTerminal, notTemporary, isRemoved, isStopping, workloadCompletes, podRuns bool
		wantShort                                                                   bool
	}{
		"the pod terminates":             {wantShort: true},
		"the workload has completed":     {workloadCompletes: true, wantShort: true},
		"another stop has begun":         {isStopping: true, wantShort: true},
		"the command has been removed":   {isRemoved: true, wantShort: true},
		"the command has no terminal":    {noTerminal: true},
		"the container is not temporary": {notTemporary: true},
		"only the command is stopped":    {isRemoved: true, podRuns: true},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, f := startCommand(t, podcontainers.TemporaryLogged, func(f *commandFixture) {
				f.pod.Spec.TerminationGracePeriodSeconds = new(int64(gracePeriod))
				f.pod.Spec.RestartPolicy = v1.RestartPolicyNever
				f.pod.Spec.Containers[1].TTY = !tc.noTerminal
				if tc.notTemporary {
					f.pod.Spec.Containers[1].Env = nil
				}
			})
			id := f.status(tCtx).ID
			if tc.isStopping {
				require.NoError(t, f.m.withinGracePeriod(tCtx.Logger(), f.pod, "command", id, gracePeriod, func() error { return nil }))
			}
			if tc.isRemoved {
				f.pod.Spec.Containers = f.pod.Spec.Containers[:1]
			}
			status := f.list(tCtx)
			if tc.workloadCompletes {
				status.FindContainerStatusByName("main").State = kubecontainer.ContainerStateExited
			}
			recorder := &timeoutRecorder{RuntimeService: f.m.runtimeService, id: id.ID}
			f.m.runtimeService = recorder

			if tc.workloadCompletes || tc.podRuns {
				syncAndWait(tCtx, f.m, f.pod, status, false)
			} else {
				// The pod worker always passes the pod's grace period.
				require.NoError(t, f.m.KillPod(tCtx, f.pod, f.m.CancelStarts(tCtx, status), new(int64(gracePeriod))))
			}
			if tc.wantShort {
				assert.EqualValues(t, minimumGracePeriodInSeconds, recorder.timeout.Load())
			} else {
				assert.Greater(t, recorder.timeout.Load(), int64(gracePeriod/2))
			}
		})
	}
}
