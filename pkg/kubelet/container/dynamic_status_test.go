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
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/operations"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
)

// statusWithID returns the status of a runtime container whose ID is "name" or "name/attempt".
func statusWithID(id string, state State) *Status {
	name, _, _ := strings.Cut(id, "/")
	return &Status{ID: ContainerID{ID: id}, Name: name, State: state, StartedAt: time.Unix(1, 0)}
}

func statusIDs(statuses []*Status) (ids []string) {
	for _, s := range statuses {
		ids = append(ids, s.ID.ID)
	}
	return ids
}

func TestAllocatesPodSpec(t *testing.T) {
	pod := &v1.Pod{}
	static := &v1.Pod{}
	static.Annotations = map[string]string{kubetypes.ConfigSourceAnnotationKey: kubetypes.FileSource}
	for _, enabled := range []bool{false, true} {
		featurestesting.SetDynamicContainersDuringTest(t, enabled)
		assert.Equal(t, enabled, AllocatesPodSpec(pod))
		assert.False(t, AllocatesPodSpec(static))
	}
}

func TestWithAllocation(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	pod := &v1.Pod{Spec: v1.PodSpec{
		InitContainers:      []v1.Container{{Name: "init"}},
		Containers:          []v1.Container{{Name: "original"}, {Name: "added"}},
		EphemeralContainers: []v1.EphemeralContainer{{EphemeralContainerCommon: v1.EphemeralContainerCommon{Name: "debug"}}},
	}}
	for name, tc := range map[string]struct {
		status                Status
		detached, wantRemoved bool
	}{
		"original container":                    {status: Status{Name: "original"}},
		"detached tracker":                      {status: Status{Name: "original"}, detached: true},
		"init container":                        {status: Status{Name: "init"}},
		"ephemeral container":                   {status: Status{Name: "debug"}},
		"added container":                       {status: Status{Name: "added", Generation: new(int64(3))}},
		"generation missing from checkpoint":    {status: Status{Name: "original", Generation: new(int64(2))}},
		"not in the spec":                       {status: Status{Name: "other"}, wantRemoved: true},
		"name of an added container reused":     {status: Status{Name: "added", Generation: new(int64(2))}, wantRemoved: true},
		"name of an original container reused":  {status: Status{Name: "added"}, wantRemoved: true},
		"name reused by an ephemeral container": {status: Status{Name: "debug", Generation: new(int64(0))}, wantRemoved: true},
	} {
		t.Run(name, func(t *testing.T) {
			ops := operations.NewTracker[*ContainerOperation](nil)
			if tc.detached {
				ops.Detach()
			}
			statuses := []*Status{&tc.status}
			cached := &PodStatus{ContainerStatuses: statuses, ActiveContainerStatuses: statuses}
			got := cached.WithAllocation(pod, map[string]int64{"added": 3}, ops)
			assert.Equal(t, tc.wantRemoved, got.HasRemovedContainer(tc.status.Name))
			assert.Equal(t, tc.wantRemoved, len(got.ContainerStatuses) == 0)
			assert.Equal(t, tc.wantRemoved || tc.detached, got.Dynamic)
			assert.Equal(t, statuses, got.ActiveContainerStatuses)
			assert.Equal(t, &PodStatus{ContainerStatuses: statuses, ActiveContainerStatuses: statuses}, cached, "the cached status should not change")
		})
	}
}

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

func TestRemovedContainerRetention(t *testing.T) {
	pod := &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Name: "reused"}}}}
	pod.Annotations = map[string]string{"discard.dynamic-containers/x": "true"}
	now := time.Now()
	exited := func(id string, age time.Duration) *Status {
		s := statusWithID(id, ContainerStateExited)
		s.FinishedAt = now.Add(-age)
		return s
	}
	failedToStart := exited("a/2", 0)
	failedToStart.StartedAt = time.Unix(0, 0)
	var recent []*Status
	for i := range podcontainers.MaxRemovedContainerStatuses {
		recent = append(recent, exited(fmt.Sprint(i), time.Duration(i)*time.Second))
	}
	for name, tc := range map[string]struct {
		removed                                      []*Status
		terminating, retained, discarded, unretained []string
	}{
		"each state": {
			removed:     []*Status{statusWithID("a", ContainerStateRunning), statusWithID("b", ContainerStateUnknown), statusWithID("c", ContainerStateCreated), exited("d", 0)},
			terminating: []string{"a", "b"}, retained: []string{"d"}, unretained: []string{"c"},
		},
		"only the last attempt":        {removed: []*Status{exited("a/2", 0), exited("a/1", time.Hour)}, retained: []string{"a/2"}, unretained: []string{"a/1"}},
		"last attempt is running":      {removed: []*Status{statusWithID("a/2", ContainerStateRunning), exited("a/1", 0)}, terminating: []string{"a/2"}, unretained: []string{"a/1"}},
		"last attempt failed to start": {removed: []*Status{failedToStart, exited("a/1", time.Hour)}, retained: []string{"a/1"}, unretained: []string{"a/2"}},
		"name reused":                  {removed: []*Status{exited("reused", 0)}, unretained: []string{"reused"}},
		"clock was set back":           {removed: []*Status{exited("a", -time.Hour), exited("b", time.Hour)}, retained: []string{"b", "a"}},
		"discarded, but running":       {removed: []*Status{statusWithID("x", ContainerStateRunning)}, terminating: []string{"x"}},
		"discarded":                    {removed: []*Status{exited("x/2", 0), exited("x/1", time.Hour)}, discarded: []string{"x/2"}, unretained: []string{"x/2", "x/1"}},
		"discarded does not count toward the limit": {
			removed: append([]*Status{exited("x", 0)}, recent...), retained: statusIDs(recent), discarded: []string{"x"}, unretained: []string{"x"},
		},
		"over the limit": {removed: append([]*Status{exited("a", time.Hour)}, recent...), retained: statusIDs(recent), unretained: []string{"a"}},
	} {
		t.Run(name, func(t *testing.T) {
			status := &PodStatus{DynamicStatus: DynamicStatus{RemovedContainerStatuses: tc.removed}}
			assert.Equal(t, tc.terminating, statusIDs(status.TerminatingStatuses()))
			assert.Equal(t, tc.unretained, statusIDs(status.UnretainedStatuses(pod)))
			assert.Equal(t, tc.retained, statusIDs(status.RetainedStatuses(pod)))
			assert.Equal(t, tc.discarded, statusIDs(status.DiscardedStatuses(pod)))
		})
	}
}
