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
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	internalapi "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
)

// defaultGCPolicy is that of a kubelet without flags.
var defaultGCPolicy = kubecontainer.GCPolicy{MaxPerPodContainer: 1, MaxContainers: -1}

// newPodWithRemovedContainers returns a pod in which main runs, done has exited, and w0 to w3 were removed:
// w0, which was created first, finished last, an hour ago, and each other one an hour before the one before it.
func newPodWithRemovedContainers(t *testing.T) (*dynamicPod, *requestCounter) {
	p := newDynamicPod(t, container("main", "a"), container("done", "a"), container("w0", "a"), container("w1", "a"), container("w2", "a"), container("w3", "a"))
	p.pod.Spec.RestartPolicy = v1.RestartPolicyNever
	p.settle(t)
	require.NoError(t, p.runtime.StopContainer(p.tCtx, p.running(t)["done"], 0))
	p.pod.Spec.Containers = p.pod.Spec.Containers[:2]
	p.runtime.FakeRuntimeService.Lock()
	for _, c := range p.runtime.Containers {
		var i int
		if _, err := fmt.Sscanf(c.Metadata.Name, "w%d", &i); err == nil {
			c.State, c.FinishedAt = runtimeapi.ContainerState_CONTAINER_EXITED, time.Now().Add(-time.Duration(i+1)*time.Hour).UnixNano()
		}
	}
	p.runtime.FakeRuntimeService.Unlock()
	p.settle(t)
	requests := &requestCounter{}
	p.allocations.RuntimeHelper = requests
	return p, requests
}

// kept returns the names of the removed containers whose status is kept.
func kept(status *kubecontainer.PodStatus) []string {
	names := []string{}
	for _, c := range status.Containers.In(kubecontainer.ContainerRemoved) {
		names = append(names, c.Name)
	}
	slices.Sort(names)
	return names
}

func TestContainerGCTakesRemovedContainersFirst(t *testing.T) {
	for name, tc := range map[string]struct {
		policy       kubecontainer.GCPolicy
		diskPressure bool
		// wantKept are the removed containers that are left.
		wantKept []string
		// wantGone is true if done, which is in the spec, is gone, too.
		wantGone bool
	}{
		"no limit": {
			policy:   defaultGCPolicy,
			wantKept: []string{"w0", "w1", "w2", "w3"},
		},
		"as many as are allowed in all": {
			policy:   kubecontainer.GCPolicy{MaxPerPodContainer: 1, MaxContainers: 5},
			wantKept: []string{"w0", "w1", "w2", "w3"},
		},
		"two more than are allowed in all: those that finished first": {
			policy:   kubecontainer.GCPolicy{MaxPerPodContainer: 1, MaxContainers: 3},
			wantKept: []string{"w0", "w1"},
		},
		"two more than are allowed in all, without a limit for each": {
			policy:   kubecontainer.GCPolicy{MaxPerPodContainer: -1, MaxContainers: 3},
			wantKept: []string{"w0", "w1"},
		},
		"one is allowed in all: that of the spec": {
			policy:   kubecontainer.GCPolicy{MaxPerPodContainer: 1, MaxContainers: 1},
			wantKept: []string{},
		},
		"none is allowed in all": {
			policy:   kubecontainer.GCPolicy{MaxPerPodContainer: 1, MaxContainers: 0},
			wantKept: []string{},
			wantGone: true,
		},
		"no dead instance of any container is allowed": {
			policy:   kubecontainer.GCPolicy{MaxPerPodContainer: 0, MaxContainers: -1},
			wantKept: []string{},
			wantGone: true,
		},
		"some finished too short a while ago, however long they ran": {
			policy:   kubecontainer.GCPolicy{MinAge: 150 * time.Minute, MaxPerPodContainer: 1, MaxContainers: 0},
			wantKept: []string{"w0", "w1"},
			wantGone: true,
		},
		"disk pressure": {
			policy:       defaultGCPolicy,
			diskPressure: true,
			wantKept:     []string{},
		},
		"disk pressure, some finished too short a while ago": {
			policy:       kubecontainer.GCPolicy{MinAge: 150 * time.Minute, MaxPerPodContainer: 1, MaxContainers: -1},
			diskPressure: true,
			wantKept:     []string{"w0", "w1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			p, requests := newPodWithRemovedContainers(t)
			before := p.status(t)

			require.NoError(t, p.m.GarbageCollect(p.tCtx, tc.policy, true, tc.diskPressure))

			wantSyncs := 0
			if len(tc.wantKept) < 4 {
				wantSyncs = 1
			}
			assert.EqualValues(t, wantSyncs, requests.syncs.Load(), "requested syncs")
			want := []string{"main: running"}
			if !tc.wantGone {
				want = append(want, "done: exited")
			}
			for _, name := range tc.wantKept {
				want = append(want, name+": exited")
			}
			slices.Sort(want)
			if diff := cmp.Diff(want, p.statuses(t)); diff != "" {
				t.Errorf("containers (-want +got):\n%s", diff)
			}
			// The sync may come before the PLEG has seen that they are gone.
			for i, status := range []*kubecontainer.PodStatus{before, p.status(t)} {
				if diff := cmp.Diff(tc.wantKept, kept(p.m.ClassifyContainers(nil, p.pod, status))); diff != "" {
					t.Errorf("statuses that are kept in sync %d (-want +got):\n%s", i, diff)
				}
			}
			removes := p.m.osInterface.(*containertest.FakeOS).Removes
			for i := range 4 {
				name := fmt.Sprintf("w%d", i)
				logs := BuildContainerLogsDirectory(p.m.podLogsDirectory, "ns", "p", "uid", name)
				assert.Equal(t, !slices.Contains(tc.wantKept, name), slices.Contains(removes, logs), "%s is removed", logs)
			}
		})
	}
}

// reportKept makes the API report the removed containers whose status is kept.
func (p *dynamicPod) reportKept(t *testing.T) {
	p.pod.Status.ContainerStatuses = nil
	for _, s := range p.m.ClassifyContainers(nil, p.pod, p.status(t)).Containers.In(kubecontainer.ContainerRemoved).Statuses() {
		p.pod.Status.ContainerStatuses = append(p.pod.Status.ContainerStatuses, v1.ContainerStatus{
			Name: s.Name, ContainerID: s.ID.String(), State: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{FinishedAt: metav1.NewTime(s.FinishedAt)}},
		})
	}
}

// fileRemovals is a file system that has everything but what was removed.
type fileRemovals struct {
	kubecontainer.OSInterface
	lock sync.Mutex
	// whole are the directories that were removed with all that was in them.
	whole, all []string
}

func (r *fileRemovals) Remove(path string) error {
	r.lock.Lock()
	defer r.lock.Unlock()
	r.all = append(r.all, path)
	return nil
}

func (r *fileRemovals) RemoveAll(path string) error {
	r.lock.Lock()
	defer r.lock.Unlock()
	r.whole = append(r.whole, path)
	return nil
}

func (r *fileRemovals) Stat(path string) (os.FileInfo, error) {
	r.lock.Lock()
	defer r.lock.Unlock()
	if slices.Contains(r.all, path) {
		return nil, os.ErrNotExist
	}
	return nil, nil
}

func (r *fileRemovals) wholeDirectories() []string {
	r.lock.Lock()
	defer r.lock.Unlock()
	return slices.Clone(r.whole)
}

func (p *dynamicPod) recordFileRemovals() *fileRemovals {
	removals := &fileRemovals{OSInterface: p.m.osInterface}
	p.m.osInterface = removals
	return removals
}

func TestOnlyWhatSomebodyElseDeletedIsKeptWithoutAContainer(t *testing.T) {
	p, _ := newPodWithRemovedContainers(t)
	removals := p.recordFileRemovals()
	p.reportKept(t)
	for id := range p.runtime.Containers {
		if strings.HasPrefix(id, "w0") {
			require.NoError(t, p.runtime.RemoveContainer(p.tCtx, id))
		}
	}
	assert.Equal(t, []string{"w0", "w1", "w2", "w3"}, kept(p.settle(t)), "after somebody else has deleted w0")

	require.NoError(t, p.m.GarbageCollect(p.tCtx, kubecontainer.GCPolicy{MaxPerPodContainer: 1, MaxContainers: 3}, true, false))
	for range 2 {
		// The API still has the statuses of all four.
		status, _ := p.sync(t)
		assert.Equal(t, []string{"w0", "w1"}, kept(status), "after the kubelet has deleted w2 and w3")
	}
	p.m.removedContainers = removedContainers{}
	status, _ := p.sync(t)
	assert.Equal(t, []string{"w0", "w1"}, kept(status), "after a restart of the kubelet")
	require.NoError(t, p.m.GarbageCollect(p.tCtx, defaultGCPolicy, true, true))
	assert.Empty(t, kept(p.m.ClassifyContainers(nil, p.pod, p.status(t))), "under disk pressure")
	assert.Contains(t, removals.wholeDirectories(), BuildContainerLogsDirectory(p.m.podLogsDirectory, "ns", "p", "uid", "w0"), "logs that nobody else removes")

	p.pod.Status.ContainerStatuses = nil
	p.settle(t)
	assert.Empty(t, p.m.removedContainers.pods, "what is known of containers that neither the runtime nor the API has")
}

// Each end of a container has another one of its instances deleted, which a sync may still know.
func TestLogsOfAKeptContainerStayWhenAnOlderInstanceIsGone(t *testing.T) {
	p := newDynamicPod(t, container("main", "a"), container("w", "a"))
	p.settle(t)
	older := p.running(t)["w"]
	require.NoError(t, p.runtime.StopContainer(p.tCtx, older, 0))
	p.settle(t)
	newer := p.running(t)["w"]
	require.NotEqual(t, older, newer)
	require.NoError(t, p.runtime.StopContainer(p.tCtx, newer, 0))

	p.pod.Spec.Containers = p.pod.Spec.Containers[:1]
	p.allocations.allocate(p.pod)
	status := p.m.ClassifyContainers(nil, p.pod, p.status(t))
	require.Equal(t, []string{"w"}, kept(status))
	require.NoError(t, p.runtime.RemoveContainer(p.tCtx, older))
	removals := p.recordFileRemovals()
	for _, expired := range status.Containers.In(kubecontainer.ContainerExpired).Statuses() {
		require.Equal(t, older, expired.ID.ID)
		require.NoError(t, p.m.deleteRemovedContainer(p.tCtx, p.pod, expired))
	}
	assert.Empty(t, removals.wholeDirectories())
}

// removeRecorder is a runtime whose RemoveContainer does not return until it is released.
type removeRecorder struct {
	internalapi.RuntimeService
	release chan struct{}

	lock    sync.Mutex
	removes map[string]int
}

func (r *removeRecorder) RemoveContainer(ctx context.Context, id string) error {
	r.lock.Lock()
	r.removes[id]++
	r.lock.Unlock()
	<-r.release
	return r.RuntimeService.RemoveContainer(ctx, id)
}

func (r *removeRecorder) count() int {
	r.lock.Lock()
	defer r.lock.Unlock()
	return len(r.removes)
}

func TestContainerGCLeavesRemovedContainersThatOthersTakeCareOf(t *testing.T) {
	newPod := func(t *testing.T) *dynamicPod {
		p := newDynamicPod(t, container("main", "a"), container("w", "a"))
		p.settle(t)
		p.pod.Spec.Containers = p.pod.Spec.Containers[:1]
		return p
	}
	collect := func(t *testing.T, p *dynamicPod) {
		t.Helper()
		for _, policy := range []kubecontainer.GCPolicy{defaultGCPolicy, {}} {
			require.NoError(t, p.m.GarbageCollect(p.tCtx, policy, true, true))
		}
	}

	t.Run("being stopped", func(t *testing.T) {
		p := newPod(t)
		stops := &stopRecorder{RuntimeService: p.runtime, release: make(chan struct{})}
		p.m.runtimeService = stops
		p.sync(t)
		id := p.running(t)["w"]
		setState := func(state runtimeapi.ContainerState) {
			p.runtime.FakeRuntimeService.Lock()
			defer p.runtime.FakeRuntimeService.Unlock()
			p.runtime.Containers[id].State = state
		}

		setState(runtimeapi.ContainerState_CONTAINER_UNKNOWN)
		p.sync(t)
		collect(t, p)
		assert.Contains(t, p.statuses(t), "w: unknown", "it may run")

		setState(runtimeapi.ContainerState_CONTAINER_EXITED)
		collect(t, p)
		assert.Contains(t, p.statuses(t), "w: exited", "nobody knows its exit code yet")
		close(stops.release)
		p.settle(t)
		collect(t, p)
		assert.Equal(t, []string{"main: running"}, p.statuses(t), "it was reported")
	})

	t.Run("being deleted", func(t *testing.T) {
		p := newPod(t)
		status := p.settle(t)
		removes := &removeRecorder{RuntimeService: p.runtime, release: make(chan struct{}), removes: map[string]int{}}
		p.m.runtimeService = removes
		w := status.Containers.In(kubecontainer.ContainerRemoved).Statuses()[0]
		// As many others finished later.
		for i := range kubecontainer.MaxRemovedContainerStatuses {
			later := *w
			later.ID.ID, later.Name, later.FinishedAt = fmt.Sprintf("later%d", i), fmt.Sprintf("later%d", i), w.FinishedAt.Add(time.Second)
			status.SetApartContainerStatuses = append(status.SetApartContainerStatuses, &later)
		}
		status = p.m.ClassifyContainers(nil, p.pod, status)
		require.Equal(t, []*kubecontainer.Status{w}, status.Containers.In(kubecontainer.ContainerExpired).Statuses())
		p.m.DeleteRemovedContainers(p.tCtx, p.pod, status)
		require.Eventually(t, func() bool { return removes.count() == 1 }, schedulingTimeout, time.Millisecond)

		// There is room for it again. The collection would wait for the other deletion if it took it.
		status = p.m.ClassifyContainers(nil, p.pod, p.status(t))
		require.Equal(t, []*kubecontainer.Status{w}, status.Containers.In(kubecontainer.ContainerExpired).Statuses(), "what is being deleted is not kept again")
		collect(t, p)
		close(removes.release)
		p.settle(t)
		assert.Equal(t, map[string]int{w.ID.ID: 1}, removes.removes)
	})
}

func TestRemovedContainerThatCannotBeCollectedIsDeletedByTheNextSync(t *testing.T) {
	p, requests := newPodWithRemovedContainers(t)
	p.runtime.InjectError("RemoveContainer", errors.New("no"))
	require.NoError(t, p.m.GarbageCollect(p.tCtx, kubecontainer.GCPolicy{MaxPerPodContainer: 1, MaxContainers: 4}, true, false))
	assert.Contains(t, p.statuses(t), "w3: exited")
	assert.EqualValues(t, 1, requests.syncs.Load(), "requested syncs")
	assert.Equal(t, []string{"w0", "w1", "w2"}, kept(p.settle(t)))
	assert.NotContains(t, p.statuses(t), "w3: exited")
}

// Without any main container, the pod would be taken for one that has not run.
func TestContainerGCLeavesTheOnlyTraceOfARunningPod(t *testing.T) {
	p := newDynamicPod(t, container("old1", "a"), container("old2", "a"))
	p.settle(t)
	p.runtime.Errors = map[string][]error{"CreateContainer": slices.Repeat([]error{errors.New("no space")}, 100)}
	p.pod.Spec.Containers = []v1.Container{container("new", "a")}
	require.Eventually(t, func() bool {
		p.sync(t)
		return slices.Equal([]string{"old1: exited", "old2: exited"}, p.statuses(t))
	}, schedulingTimeout, time.Millisecond)
	p.sync(t)

	require.NoError(t, p.m.GarbageCollect(p.tCtx, defaultGCPolicy, true, true))
	assert.Equal(t, []string{"old2: exited"}, p.statuses(t))
	assert.True(t, kubecontainer.HasRun(p.pod, p.status(t)))

	p.runtime.FakeRuntimeService.Lock()
	p.runtime.Errors = nil
	p.runtime.FakeRuntimeService.Unlock()
	p.backOff.GC()
	p.settle(t)
	require.NoError(t, p.m.GarbageCollect(p.tCtx, defaultGCPolicy, true, true))
	assert.Equal(t, []string{"new: running"}, p.statuses(t))
}
