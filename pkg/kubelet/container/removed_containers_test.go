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
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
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
