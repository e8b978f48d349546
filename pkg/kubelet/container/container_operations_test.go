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

package container

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"k8s.io/kubernetes/pkg/kubelet/operations"
)

func TestStatusWithOperation(t *testing.T) {
	for name, tc := range map[string]struct {
		state                     State
		action                    SyncAction
		otherID, collected        bool
		err                       error
		wantRunning, wantStarting bool
	}{
		"running, starting":              {state: ContainerStateRunning, action: StartContainer, wantRunning: true, wantStarting: true},
		"running, started":               {state: ContainerStateRunning, action: StartContainer, collected: true, wantRunning: true},
		"running, stopped":               {state: ContainerStateRunning, action: KillContainer, collected: true, wantRunning: true},
		"exited, restarting":             {state: ContainerStateExited, action: StartContainer},
		"unknown, stopping":              {state: ContainerStateUnknown, action: KillContainer, wantRunning: true},
		"unknown, stopped":               {state: ContainerStateUnknown, action: KillContainer, collected: true},
		"unknown, stop failed":           {state: ContainerStateUnknown, action: KillContainer, collected: true, err: ErrKillContainer, wantRunning: true},
		"unknown, other attempt stopped": {state: ContainerStateUnknown, action: KillContainer, collected: true, otherID: true, wantRunning: true},
		"unknown, deleting":              {state: ContainerStateUnknown, action: RemoveContainer},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := statusWithID("a", tc.state)
				ops := operations.NewTracker[*ContainerOperation](nil)
				op := &ContainerOperation{Action: tc.action, ContainerID: s.ID, Result: &SyncResult{Error: tc.err}}
				if tc.otherID {
					op.ContainerID.ID = "other"
				}
				ops.Run(t.Context(), s.Name, op, func(context.Context, *Operation) {})
				synctest.Wait()
				if tc.collected {
					ops.Collect(time.Now())
				}
				status := &PodStatus{DynamicStatus: DynamicStatus{Operations: ops}}
				assert.Equal(t, tc.wantRunning, status.MayBeRunning(s))
				assert.Equal(t, tc.wantStarting, status.IsStarting(s))
			})
		})
	}
}
