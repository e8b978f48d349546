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
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
)

func TestRemovedContainersThatAreKept(t *testing.T) {
	start := time.Date(2026, 11, 30, 0, 0, 0, 0, time.UTC)
	container := func(name, id string, state State, created, finished int) *Status {
		generation := int64(2)
		if strings.HasPrefix(id, "old") {
			generation = 1
		}
		return &Status{
			ID: ContainerID{Type: "test", ID: id}, Name: name, State: state, Generation: &generation,
			CreatedAt: start.Add(time.Duration(created) * time.Second), FinishedAt: start.Add(time.Duration(finished) * time.Second),
		}
	}
	notStarted := func(status *Status) *Status {
		status.StartedAt = time.Unix(0, 0)
		return status
	}
	pod := &v1.Pod{Spec: v1.PodSpec{
		InitContainers:      []v1.Container{{Name: "init"}},
		Containers:          []v1.Container{{Name: "main"}},
		EphemeralContainers: []v1.EphemeralContainer{{EphemeralContainerCommon: v1.EphemeralContainerCommon{Name: "debug"}}},
	}}
	ids := func(containers PodContainers) []string {
		var ids []string
		for _, s := range containers.Statuses() {
			ids = append(ids, s.ID.ID)
		}
		slices.Sort(ids)
		return ids
	}
	sorted := func(ids ...string) []string { slices.Sort(ids); return ids }

	var many []*Status
	var newest, oldest []string
	for i := range 13 {
		// The first to be created are the last to finish.
		id := fmt.Sprintf("w%d", i)
		many = append(many, container(id, id, ContainerStateExited, i, 100-i))
		if i < MaxRemovedContainerStatuses {
			newest = append(newest, id)
		} else {
			oldest = append(oldest, id)
		}
	}

	for name, tc := range map[string]struct {
		statuses     []*Status
		now          time.Time
		wantReported []string
		wantExpired  []string
	}{
		"containers of the spec are not removed ones": {
			statuses: []*Status{
				container("init", "1", ContainerStateExited, 1, 2),
				container("main", "2", ContainerStateRunning, 2, 0),
				container("debug", "3", ContainerStateExited, 3, 4),
			},
		},
		"running and exited ones are reported": {
			statuses: []*Status{
				container("a", "1", ContainerStateRunning, 1, 0),
				container("b", "2", ContainerStateExited, 2, 3),
				container("c", "3", ContainerStateUnknown, 2, 3),
			},
			wantReported: []string{"1", "2", "3"},
		},
		"one that never started leaves nothing": {
			statuses:    []*Status{container("a", "1", ContainerStateCreated, 1, 0)},
			wantExpired: []string{"1"},
		},
		"what ran before one that never started is reported": {
			statuses: []*Status{
				container("a", "1", ContainerStateExited, 1, 2),
				container("a", "2", ContainerStateCreated, 3, 0),
			},
			wantReported: []string{"1"},
			wantExpired:  []string{"2"},
		},
		"one that could not be started leaves nothing": {
			statuses:    []*Status{notStarted(container("a", "1", ContainerStateExited, 1, 2))},
			wantExpired: []string{"1"},
		},
		"what ran before one that could not be started is reported": {
			statuses: []*Status{
				container("a", "1", ContainerStateExited, 1, 2),
				notStarted(container("a", "2", ContainerStateExited, 3, 4)),
			},
			wantReported: []string{"1"},
			wantExpired:  []string{"2"},
		},
		"only the newest instance of a name is reported": {
			statuses: []*Status{
				container("a", "1", ContainerStateExited, 1, 9),
				container("a", "2", ContainerStateExited, 2, 3),
			},
			wantReported: []string{"2"},
			wantExpired:  []string{"1"},
		},
		"one whose name is in the spec again is reported while it runs": {
			statuses: []*Status{
				container("main", "old1", ContainerStateExited, 1, 2),
				container("main", "old2", ContainerStateRunning, 3, 0),
				container("main", "2", ContainerStateRunning, 4, 0),
			},
			wantReported: []string{"old2"},
		},
		"ten are kept, by finish time": {
			statuses:     many,
			wantReported: sorted(newest...),
			wantExpired:  sorted(oldest...),
		},
		"the clock was set back since some of them finished": {
			statuses:     append(many[:len(many):len(many)], container("x", "x", ContainerStateExited, 0, -1000)),
			now:          start,
			wantReported: sorted("x", "w4", "w5", "w6", "w7", "w8", "w9", "w10", "w11", "w12"),
			wantExpired:  sorted("w0", "w1", "w2", "w3"),
		},
		"running ones do not count": {
			statuses:     append(many[:len(many):len(many)], container("r", "r", ContainerStateRunning, 0, 0)),
			wantReported: sorted(append([]string{"r"}, newest...)...),
			wantExpired:  sorted(oldest...),
		},
	} {
		t.Run(name, func(t *testing.T) {
			if tc.now.IsZero() {
				tc.now = start.Add(time.Hour)
			}
			containers := ClassifyContainers(&ContainersInput{
				Allocated: pod, Statuses: tc.statuses, Generations: map[string]int64{"main": 2}, Now: tc.now,
			})
			if diff := cmp.Diff(tc.wantReported, ids(containers.In(ContainerRemoving, ContainerRemoved))); diff != "" {
				t.Errorf("reported (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(tc.wantExpired, ids(containers.In(ContainerExpired))); diff != "" {
				t.Errorf("expired (-want +got):\n%s", diff)
			}
		})
	}
}

func TestClassifyLeavesItsArgument(t *testing.T) {
	in := ContainersInput{Allocated: &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Name: "main"}}}}}
	podStatus := &PodStatus{ContainerStatuses: []*Status{{Name: "w"}, {Name: "main"}}}
	first := podStatus.Classify(in)
	again := first.Classify(in)
	for name, got := range map[string]*PodStatus{"first": first, "again": again} {
		if diff := cmp.Diff([]*Status{{Name: "main"}}, got.ContainerStatuses); diff != "" {
			t.Errorf("%s: statuses (-want +got):\n%s", name, diff)
		}
		if diff := cmp.Diff([]*Status{{Name: "w"}}, got.SetApartContainerStatuses); diff != "" {
			t.Errorf("%s: set apart (-want +got):\n%s", name, diff)
		}
		if len(got.AllContainerStatuses()) != 2 {
			t.Errorf("%s: not all: %v", name, got.AllContainerStatuses())
		}
	}
	if len(podStatus.ContainerStatuses) != 2 || podStatus.SetApartContainerStatuses != nil || podStatus.Containers != nil {
		t.Errorf("the argument was changed: %v", podStatus)
	}
}

func TestContainerThatIsRestartedRunsForThoseWhoLookAtItsStatus(t *testing.T) {
	exited := func(id string) *Status {
		return &Status{ID: ContainerID{ID: id}, Name: "main", State: ContainerStateExited, ExitCode: 137, FinishedAt: time.Unix(9, 0), Reason: "Error", RestartCount: 3}
	}
	running := &Status{ID: ContainerID{ID: "2"}, Name: "main", State: ContainerStateRunning}
	asRunning := &Status{ID: ContainerID{ID: "1"}, Name: "main", State: ContainerStateRunning, RestartCount: 3}
	in := ContainersInput{
		Allocated: &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Name: "main"}}}},
		Killed:    map[string]ContainerStage{"1": ContainerStopping},
	}
	for name, tc := range map[string]struct{ statuses, want []*Status }{
		"nothing else there":             {statuses: []*Status{exited("1")}, want: []*Status{asRunning}},
		"one from before":                {statuses: []*Status{exited("1"), exited("0")}, want: []*Status{asRunning, exited("0")}},
		"the new one runs":               {statuses: []*Status{running, exited("1")}, want: []*Status{running, exited("1")}},
		"the new one has exited as well": {statuses: []*Status{exited("2"), exited("1")}, want: []*Status{exited("2"), exited("1")}},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(tc.want, (&PodStatus{ContainerStatuses: tc.statuses}).Classify(in).ContainerStatuses); diff != "" {
				t.Errorf("statuses (-want +got):\n%s", diff)
			}
		})
	}
}

// TestContainerStages is the table of docs/development/how-it-works.md. Each row has one container named c beside
// the container main, which is always there.
func TestContainerStages(t *testing.T) {
	instance := func(id string, state State) *Status {
		generation := int64(2)
		if id == "old" {
			generation = 1
		}
		return &Status{ID: ContainerID{ID: id}, Name: "c", State: state, Generation: &generation}
	}
	const desired, allocated, ephemeral, inFlight, ended = "desired", "allocated", "ephemeral", "in flight", "ended"
	const killing, killed = "killing", "killed"

	for name, tc := range map[string]struct {
		// in has the specs that have the container, and the starts that it has. killing says that instance 1 is
		// being killed to be restarted, killed that it was.
		in []string
		// The instance "old" is of a container that was removed before c was added.
		instances []*Status
		// want has the stage of the container and those of the instances that have one of their own.
		want []string
		// wantSetApart has the instances that no one else sees.
		wantSetApart []string
	}{
		"asked for": {
			in:   []string{desired},
			want: []string{"Unallocated"},
		},
		"asked for again while the one before stops": {
			in:           []string{desired},
			instances:    []*Status{instance("1", ContainerStateRunning)},
			want:         []string{"Unallocated", "Removing 1"},
			wantSetApart: []string{"1"},
		},
		"allocated": {
			in:   []string{desired, allocated},
			want: []string{"ToStart"},
		},
		"allocated while the one before stops": {
			in:           []string{desired, allocated},
			instances:    []*Status{instance("old", ContainerStateRunning)},
			want:         []string{"Waiting", "Removing old"},
			wantSetApart: []string{"old"},
		},
		"allocated while nobody knows whether the one before runs": {
			in:           []string{desired, allocated},
			instances:    []*Status{instance("old", ContainerStateUnknown)},
			want:         []string{"Waiting", "Removing old"},
			wantSetApart: []string{"old"},
		},
		"has exited while the one before stops": {
			in:           []string{desired, allocated},
			instances:    []*Status{instance("1", ContainerStateExited), instance("old", ContainerStateRunning)},
			want:         []string{"Waiting 1", "Removing old"},
			wantSetApart: []string{"old"},
		},
		"allocated when the one before has stopped": {
			in:           []string{desired, allocated},
			instances:    []*Status{instance("old", ContainerStateExited)},
			want:         []string{"ToStart", "Superseded old"},
			wantSetApart: []string{"old"},
		},
		"allocated when the one before never started": {
			in:           []string{desired, allocated},
			instances:    []*Status{instance("old", ContainerStateCreated)},
			want:         []string{"ToStart", "Superseded old"},
			wantSetApart: []string{"old"},
		},
		"start in flight, nothing in the runtime yet": {
			in:   []string{desired, allocated, inFlight},
			want: []string{"Starting"},
		},
		"start in flight, created": {
			in:           []string{desired, allocated, inFlight},
			instances:    []*Status{instance("1", ContainerStateCreated)},
			want:         []string{"Starting 1"},
			wantSetApart: []string{"1"},
		},
		"start in flight, in its postStart hook": {
			in:           []string{desired, allocated, inFlight},
			instances:    []*Status{instance("1", ContainerStateRunning)},
			want:         []string{"Starting 1"},
			wantSetApart: []string{"1"},
		},
		"start in flight, exited in its postStart hook": {
			in:        []string{desired, allocated, inFlight},
			instances: []*Status{instance("1", ContainerStateExited)},
			want:      []string{"Starting 1"},
		},
		"start in flight while the one before stops": {
			in:           []string{desired, allocated, inFlight},
			instances:    []*Status{instance("1", ContainerStateCreated), instance("old", ContainerStateRunning)},
			want:         []string{"Waiting 1", "Removing old"},
			wantSetApart: []string{"1", "old"},
		},
		"start has ended, not seen in the runtime yet": {
			in:   []string{desired, allocated, ended},
			want: []string{"Starting"},
		},
		"start has ended, runs": {
			in:        []string{desired, allocated, ended},
			instances: []*Status{instance("1", ContainerStateRunning)},
			want:      []string{"Running 1"},
		},
		"start has ended, exited since": {
			in:        []string{desired, allocated, ended},
			instances: []*Status{instance("1", ContainerStateExited)},
			want:      []string{"Starting 1"},
		},
		"runs": {
			in:        []string{desired, allocated},
			instances: []*Status{instance("1", ContainerStateRunning)},
			want:      []string{"Running 1"},
		},
		"nobody knows whether it runs": {
			in:        []string{desired, allocated},
			instances: []*Status{instance("1", ContainerStateUnknown)},
			want:      []string{"Running 1"},
		},
		"runs after it was restarted": {
			in:        []string{desired, allocated},
			instances: []*Status{instance("2", ContainerStateRunning), instance("1", ContainerStateExited)},
			want:      []string{"Running 2"},
		},
		"has exited": {
			in:        []string{desired, allocated},
			instances: []*Status{instance("1", ContainerStateExited)},
			want:      []string{"Exited 1"},
		},
		"was created and did not start": {
			in:        []string{desired, allocated},
			instances: []*Status{instance("1", ContainerStateCreated)},
			want:      []string{"Exited 1"},
		},
		"is killed to be restarted": {
			in:        []string{desired, allocated, killing},
			instances: []*Status{instance("1", ContainerStateRunning)},
			want:      []string{"Stopping 1"},
		},
		"is killed to be restarted, has exited": {
			in:        []string{desired, allocated, killing},
			instances: []*Status{instance("1", ContainerStateExited)},
			want:      []string{"Stopping 1"},
		},
		"was killed to be restarted": {
			in:        []string{desired, allocated, killed},
			instances: []*Status{instance("1", ContainerStateExited)},
			want:      []string{"ToStart 1"},
		},
		"was killed to be restarted, not seen yet": {
			in:        []string{desired, allocated, killed},
			instances: []*Status{instance("1", ContainerStateRunning)},
			want:      []string{"ToStart 1"},
		},
		"was killed, restart in its postStart hook": {
			in:           []string{desired, allocated, killed, inFlight},
			instances:    []*Status{instance("2", ContainerStateRunning), instance("1", ContainerStateExited)},
			want:         []string{"Starting 2"},
			wantSetApart: []string{"2"},
		},
		"removed while it is killed to be restarted": {
			in:           []string{killing},
			instances:    []*Status{instance("1", ContainerStateRunning)},
			want:         []string{"Removing 1"},
			wantSetApart: []string{"1"},
		},
		"removal asked for": {
			in:        []string{allocated},
			instances: []*Status{instance("1", ContainerStateRunning)},
			want:      []string{"Running 1"},
		},
		"removed": {
			instances:    []*Status{instance("1", ContainerStateRunning)},
			want:         []string{"Removing 1"},
			wantSetApart: []string{"1"},
		},
		"removed, nobody knows whether it runs": {
			instances:    []*Status{instance("1", ContainerStateUnknown)},
			want:         []string{"Removing 1"},
			wantSetApart: []string{"1"},
		},
		"removed while it was started, nothing in the runtime yet": {
			in:   []string{inFlight},
			want: []string{"Starting"},
		},
		"removed while it was started, runs": {
			in:           []string{inFlight},
			instances:    []*Status{instance("1", ContainerStateRunning)},
			want:         []string{"Starting", "Removing 1"},
			wantSetApart: []string{"1"},
		},
		"removed, and its start has ended since the last sync": {
			in:           []string{ended},
			instances:    []*Status{instance("1", ContainerStateExited)},
			want:         []string{"Starting", "Removed 1"},
			wantSetApart: []string{"1"},
		},
		"removed and has stopped": {
			instances:    []*Status{instance("1", ContainerStateExited)},
			want:         []string{"Removed 1"},
			wantSetApart: []string{"1"},
		},
		"removed before it started": {
			instances:    []*Status{instance("1", ContainerStateCreated)},
			want:         []string{"Expired 1"},
			wantSetApart: []string{"1"},
		},
		"removed after it was restarted": {
			instances:    []*Status{instance("2", ContainerStateExited), instance("1", ContainerStateExited)},
			want:         []string{"Removed 2", "Expired 1"},
			wantSetApart: []string{"2", "1"},
		},
		"removed, and an ephemeral container has its name": {
			in:           []string{ephemeral},
			instances:    []*Status{instance("1", ContainerStateRunning)},
			want:         []string{"Removing 1"},
			wantSetApart: []string{"1"},
		},
		"removed and has stopped, and an ephemeral container has its name": {
			in:           []string{ephemeral},
			instances:    []*Status{instance("1", ContainerStateExited)},
			want:         []string{"Superseded 1"},
			wantSetApart: []string{"1"},
		},
		"an ephemeral container": {
			in:        []string{ephemeral},
			instances: []*Status{{ID: ContainerID{ID: "1"}, Name: "c", State: ContainerStateRunning}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			spec := func(has bool) *v1.Pod {
				pod := &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Name: "main"}}}}
				if has {
					pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: "c"})
				}
				return pod
			}
			set := func(has bool) sets.Set[string] {
				if has {
					return sets.New("c")
				}
				return nil
			}
			in := ContainersInput{
				Desired: spec(slices.Contains(tc.in, desired)), Allocated: spec(slices.Contains(tc.in, allocated)),
				StartsInFlight: set(slices.Contains(tc.in, inFlight)), StartsEnded: set(slices.Contains(tc.in, ended)),
			}
			if slices.Contains(tc.in, allocated) {
				in.Generations = map[string]int64{"c": 2}
			}
			switch {
			case slices.Contains(tc.in, killing):
				in.Killed = map[string]ContainerStage{"1": ContainerStopping}
			case slices.Contains(tc.in, killed):
				in.Killed = map[string]ContainerStage{"1": ContainerToStart}
			}
			if slices.Contains(tc.in, ephemeral) {
				in.Allocated.Spec.EphemeralContainers = []v1.EphemeralContainer{{EphemeralContainerCommon: v1.EphemeralContainerCommon{Name: "c"}}}
			}

			classified := (&PodStatus{ContainerStatuses: tc.instances}).Classify(in)
			var got, setApart []string
			for _, c := range classified.Containers {
				if c.Name == "main" {
					continue
				}
				stage := string(c.Stage)
				if c.Status != nil {
					stage += " " + c.Status.ID.ID
				}
				got = append(got, stage)
			}
			for _, status := range classified.SetApartContainerStatuses {
				setApart = append(setApart, status.ID.ID)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("stages (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(tc.wantSetApart, setApart); diff != "" {
				t.Errorf("set apart (-want +got):\n%s", diff)
			}
			if !classified.Containers.Has("main", ContainerToStart) {
				t.Errorf("main is not to be started: %v", classified.Containers)
			}
		})
	}
}
