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
	goruntime "runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/klog/v2"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	proberesults "k8s.io/kubernetes/pkg/kubelet/prober/results"
	"k8s.io/utils/ptr"
)

// stubbornRuntime is a runtime with containers that do not heed their signal: such a one is killed when the
// first of its grace periods is over.
type stubbornRuntime struct {
	*churnRuntime
	isStubborn func(id string) bool

	stopLock sync.Mutex
	// stops has the IDs of the containers in the order in which their stops began.
	stops []string
	dead  map[string]chan struct{}
	errs  []error
}

func (r *stubbornRuntime) StopContainer(ctx context.Context, id string, timeout int64) error {
	r.stopLock.Lock()
	r.stops = append(r.stops, id)
	if r.dead[id] == nil {
		r.dead[id] = make(chan struct{})
	}
	dead := r.dead[id]
	if len(r.errs) > 0 {
		defer r.stopLock.Unlock()
		err := r.errs[0]
		r.errs = r.errs[1:]
		return err
	}
	r.stopLock.Unlock()
	if !r.isStubborn(id) {
		timeout = 0
	}
	select {
	case <-dead:
		return nil
	case <-time.After(time.Duration(timeout) * time.Second):
	}
	r.stopLock.Lock()
	defer r.stopLock.Unlock()
	select {
	case <-dead:
	default:
		close(dead)
		r.kill(id)
	}
	return nil
}

// kill kills the container at once.
func (r *stubbornRuntime) kill(id string) {
	r.FakeRuntimeService.Lock()
	defer r.FakeRuntimeService.Unlock()
	c := r.Containers[id]
	c.State, c.ExitCode, c.FinishedAt = runtimeapi.ContainerState_CONTAINER_EXITED, 137, time.Now().UnixNano()
}

const restartGrace = 30 * time.Second

// restartingPod is a pod whose container w does not heed its signal, and has a preStop hook, beside main.
type restartingPod struct {
	*startingPod
	stubborn *stubbornRuntime
	hooks    *hookRunner
	// w is the ID of the first instance of w.
	w string
}

// testRestarts calls f in a bubble with a restartingPod that runs. In it, change changes the pod before.
func testRestarts(t *testing.T, change func(*v1.Pod), f func(t *testing.T, p *restartingPod)) {
	testStarts(t, func(t *testing.T, starting *startingPod) {
		p := &restartingPod{startingPod: starting, hooks: newHookRunner()}
		p.hooks.release = make(chan struct{})
		p.hooks.started = make(chan string, 100)
		close(p.hooks.release)
		p.stubborn = &stubbornRuntime{
			churnRuntime: p.runtime, dead: map[string]chan struct{}{},
			isStubborn: func(id string) bool { return strings.HasPrefix(id, "w-") },
		}
		p.m.runner, p.m.runtimeService = p.hooks, p.stubborn
		w := container("w", "a")
		w.Lifecycle = &v1.Lifecycle{PreStop: &v1.LifecycleHandler{Exec: &v1.ExecAction{Command: []string{"bye"}}}}
		p.add(w)
		p.pod.Spec.TerminationGracePeriodSeconds = ptr.To(int64(restartGrace / time.Second))
		if change != nil {
			change(p.pod)
		}
		p.requests.PodStats = map[types.UID]*statsapi.PodStats{p.pod.UID: {Memory: &statsapi.MemoryStats{UsageBytes: ptr.To[uint64](1)}}}
		p.settle(t)
		p.w = p.running(t)["w"]
		p.requests.syncs.Store(0)
		f(t, p)
		// The turns of stops end by themselves.
		time.Sleep(time.Minute)
	})
}

// setImage changes the image of a container, which may be a sidecar.
func (p *restartingPod) setImage(name, image string) {
	p.pod = p.pod.DeepCopy()
	kubecontainer.GetContainerSpec(p.pod, name).Image = image
}

// syncAtOnce syncs the pod and checks that the sync waits for nothing.
func (p *restartingPod) syncAtOnce(t *testing.T) (*kubecontainer.PodStatus, kubecontainer.PodSyncResult) {
	t.Helper()
	start := time.Now()
	status, result := p.sync(t)
	assert.Zero(t, time.Since(start), "time that a sync waited")
	return status, result
}

// follow syncs the pod as often as the runtime requests it.
func (p *restartingPod) follow(t *testing.T) {
	t.Helper()
	for n := 0; ; n++ {
		synctest.Wait()
		if p.requests.syncs.Swap(0) == 0 {
			return
		}
		require.Less(t, n, 10, "syncs in a row")
		p.syncAtOnce(t)
	}
}

// instance returns the newest instance of a container, as it is in the runtime.
func (p *restartingPod) instance(t *testing.T, name string) *kubecontainer.Status {
	t.Helper()
	status := p.status(t).FindContainerStatusByName(name)
	require.NotNil(t, status, name)
	return status
}

// asSidecar makes w a sidecar.
func asSidecar(pod *v1.Pod) {
	sidecar := pod.Spec.Containers[1]
	sidecar.RestartPolicy = ptr.To(v1.ContainerRestartPolicyAlways)
	sidecar.LivenessProbe = &v1.Probe{}
	pod.Spec.InitContainers = []v1.Container{sidecar}
	pod.Spec.Containers = pod.Spec.Containers[:1]
}

func TestRestartDoesNotHoldUpThePod(t *testing.T) {
	setProbeResult := func(t *testing.T, p *restartingPod, results proberesults.Manager) {
		results.Set(p.instance(t, "w").ID, proberesults.Failure, p.pod)
	}
	never := func(pod *v1.Pod) { pod.Spec.RestartPolicy = v1.RestartPolicyNever }

	for name, tc := range map[string]struct {
		makePod func(*v1.Pod)
		cause   func(t *testing.T, p *restartingPod)
		// wantStays is set if the container is not started again.
		wantStays bool
	}{
		"another image":                          {cause: func(t *testing.T, p *restartingPod) { p.setImage("w", "new") }},
		"another image, never to be restarted":   {makePod: never, cause: func(t *testing.T, p *restartingPod) { p.setImage("w", "new") }},
		"failed liveness probe":                  {cause: func(t *testing.T, p *restartingPod) { setProbeResult(t, p, p.m.livenessManager) }},
		"failed startup probe":                   {cause: func(t *testing.T, p *restartingPod) { setProbeResult(t, p, p.m.startupManager) }},
		"failed liveness probe, never restarted": {makePod: never, cause: func(t *testing.T, p *restartingPod) { setProbeResult(t, p, p.m.livenessManager) }, wantStays: true},
		"nobody knows whether it runs": {cause: func(t *testing.T, p *restartingPod) {
			p.runtime.Containers[p.w].State = runtimeapi.ContainerState_CONTAINER_UNKNOWN
		}},
		"another image of a sidecar":         {makePod: asSidecar, cause: func(t *testing.T, p *restartingPod) { p.setImage("w", "new") }},
		"failed liveness probe of a sidecar": {makePod: asSidecar, cause: func(t *testing.T, p *restartingPod) { setProbeResult(t, p, p.m.livenessManager) }},
	} {
		t.Run(name, func(t *testing.T) {
			testRestarts(t, tc.makePod, func(t *testing.T, p *restartingPod) {
				main := p.running(t)["main"]
				start := time.Now()
				tc.cause(t, p)
				p.syncAtOnce(t)

				time.Sleep(restartGrace / 3)
				p.add(container("added", "a"))
				p.syncAtOnce(t)
				assert.Contains(t, p.running(t), "added", "a container that is added meanwhile")
				p.remove("added")
				p.syncAtOnce(t)
				time.Sleep(restartGrace / 3)
				status, _ := p.syncAtOnce(t)
				assert.NotContains(t, p.running(t), "added", "a container that is removed meanwhile")
				reported := status.FindContainerStatusByName("w")
				assert.Equal(t, p.w, reported.ID.ID, "reported instance during the grace period")
				assert.Equal(t, kubecontainer.ContainerStateRunning, reported.State, "reported state during the grace period")
				assert.Equal(t, p.w, p.instance(t, "w").ID.ID, "no other instance during the grace period")

				time.Sleep(start.Add(restartGrace).Sub(time.Now()))
				p.follow(t)
				w := p.instance(t, "w")
				if tc.wantStays {
					assert.Equal(t, p.w, w.ID.ID, "newest instance")
					assert.Equal(t, kubecontainer.ContainerStateExited, w.State)
				} else {
					assert.NotEqual(t, p.w, w.ID.ID, "newest instance")
					assert.Equal(t, kubecontainer.ContainerStateRunning, w.State)
					assert.Equal(t, 1, w.RestartCount, "restart count")
				}
				for range 3 {
					p.syncAtOnce(t)
				}
				assert.Equal(t, w.ID, p.instance(t, "w").ID, "it is restarted once")
				assert.Equal(t, 1, countOf(p.stubborn.stops, p.w), "kills of the old instance")
				assert.Len(t, p.hooks.started, 1, "preStop hooks")
				assert.Equal(t, main, p.running(t)["main"], "the other container")
				assert.Empty(t, p.m.containerStarts.pods, "known starts")
			})
		})
	}
}

func countOf(all []string, one string) (n int) {
	for _, s := range all {
		if s == one {
			n++
		}
	}
	return n
}

func TestContainerThatChangesDuringItsRestart(t *testing.T) {
	for name, tc := range map[string]struct {
		policy v1.RestartPolicy
		// change is made in the middle of the grace period.
		change func(p *restartingPod)
		// wantImage is that of the container that runs in the end, if one does.
		wantImage    string
		wantRestarts int
	}{
		"yet another image": {
			policy: v1.RestartPolicyAlways, change: func(p *restartingPod) { p.setImage("w", "newest") },
			wantImage: "newest:latest", wantRestarts: 1,
		},
		"yet another image, never to be restarted": {
			policy: v1.RestartPolicyNever, change: func(p *restartingPod) { p.setImage("w", "newest") },
			wantImage: "newest:latest", wantRestarts: 1,
		},
		"the old image again, never to be restarted": {
			policy: v1.RestartPolicyNever, change: func(p *restartingPod) { p.setImage("w", "busybox") },
			wantImage: "busybox:latest", wantRestarts: 1,
		},
		"removed": {
			policy: v1.RestartPolicyAlways, change: func(p *restartingPod) { p.remove("w") },
		},
		"removed, and another one has its name": {
			policy: v1.RestartPolicyAlways, change: func(p *restartingPod) { p.remove("w"); p.add(container("w", "another")) },
			wantImage: "busybox:latest",
		},
	} {
		t.Run(name, func(t *testing.T) {
			testRestarts(t, func(pod *v1.Pod) { pod.Spec.RestartPolicy = tc.policy }, func(t *testing.T, p *restartingPod) {
				start := time.Now()
				p.setImage("w", "new")
				p.syncAtOnce(t)
				time.Sleep(restartGrace / 2)
				tc.change(p)
				p.syncAtOnce(t)
				assert.Equal(t, p.w, p.running(t)["w"], "the kill goes on")

				time.Sleep(start.Add(restartGrace).Sub(time.Now()))
				synctest.Wait()
				assert.NotEqual(t, p.w, p.running(t)["w"], "the kill ends with the first grace period")
				p.follow(t)
				p.settle(t)
				// Its removal stops it, too: the restart may have given it more time.
				assert.Equal(t, []string{p.w}, slices.Compact(p.stubborn.stops), "killed instances")
				assert.Len(t, p.hooks.started, 1, "preStop hooks")
				if tc.wantImage == "" {
					assert.NotContains(t, p.running(t), "w")
					return
				}
				w := p.instance(t, "w")
				assert.Equal(t, kubecontainer.ContainerStateRunning, w.State)
				assert.Equal(t, tc.wantImage, p.runtime.Containers[w.ID.ID].Image.Image)
				assert.Equal(t, tc.wantRestarts, w.RestartCount, "restart count: nothing was started in between")
			})
		})
	}
}

func TestContainerThatChangesWhileItsNewImageIsPulled(t *testing.T) {
	for name, makePod := range map[string]func(*v1.Pod){
		"never restarted for an exit": func(pod *v1.Pod) { pod.Spec.RestartPolicy = v1.RestartPolicyNever },
		"sidecar":                     asSidecar,
	} {
		t.Run(name, func(t *testing.T) {
			testRestarts(t, makePod, func(t *testing.T, p *restartingPod) {
				p.setImage("w", "slow")
				p.syncAtOnce(t)
				time.Sleep(restartGrace)
				synctest.Wait()
				p.sync(t)
				require.EqualValues(t, 1, p.images.pulls.Load(), "pulls")
				status, _ := p.syncAtOnce(t)
				assert.Equal(t, kubecontainer.ContainerStateRunning, status.FindContainerStatusByName("w").State, "the end of the old instance is not that of the container")

				p.setImage("w", "newest")
				p.syncAtOnce(t)
				p.follow(t)
				require.Contains(t, p.running(t), "w")
				assert.Equal(t, "newest:latest", p.runtime.Containers[p.running(t)["w"]].Image.Image)
				assert.Equal(t, 1, p.instance(t, "w").RestartCount, "restart count")
			})
		})
	}
}

func TestPodIsResizedOnceForASidecarWhoseNewImageIsPulled(t *testing.T) {
	testRestarts(t, asSidecar, func(t *testing.T, p *restartingPod) {
		p.setImage("w", "slow")
		kubecontainer.GetContainerSpec(p.pod, "w").Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse("2")}
		p.syncAtOnce(t)
		time.Sleep(restartGrace)
		synctest.Wait()
		p.sync(t)
		require.EqualValues(t, 1, p.images.pulls.Load(), "pulls")
		_, result := p.syncAtOnce(t)
		for _, r := range result.SyncResults {
			assert.NotEqual(t, kubecontainer.ResizePodInPlace, r.Action, "again during the pull")
		}

		p.setImage("w", "newest")
		p.syncAtOnce(t)
		p.follow(t)
		require.Contains(t, p.running(t), "w")
	})
}

// slowPostStop holds up a sync for a grace period when it finds a main container that has stopped, which is after it has
// looked at the sidecars.
type slowPostStop struct {
	cm.InternalContainerLifecycle
}

func (slowPostStop) PostStopContainer(klog.Logger, string) error {
	time.Sleep(restartGrace)
	synctest.Wait()
	return nil
}

func TestPodIsResizedForASidecarWhoseKillEndsDuringASync(t *testing.T) {
	testRestarts(t, asSidecar, func(t *testing.T, p *restartingPod) {
		p.setImage("w", "new")
		kubecontainer.GetContainerSpec(p.pod, "w").Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse("2")}
		p.syncAtOnce(t)
		p.stubborn.kill(p.running(t)["main"])

		lifecycle := p.m.internalLifecycle
		p.m.internalLifecycle = slowPostStop{lifecycle}
		_, during := p.sync(t)
		p.m.internalLifecycle = lifecycle
		_, after := p.sync(t)
		p.follow(t)

		require.Contains(t, p.running(t), "w")
		assert.True(t, slices.ContainsFunc(slices.Concat(during.SyncResults, after.SyncResults), func(r *kubecontainer.SyncResult) bool {
			return r.Action == kubecontainer.ResizePodInPlace
		}), "the pod was resized")
	})
}

func TestPodThatIsDeletedDuringARestartEndsWithinItsGracePeriod(t *testing.T) {
	testRestarts(t, nil, func(t *testing.T, p *restartingPod) {
		p.setImage("w", "new")
		p.syncAtOnce(t)
		time.Sleep(time.Second)
		start := time.Now()
		require.NoError(t, p.m.KillPod(context.Background(), p.pod, kubecontainer.ConvertPodStatusToRunningPod("test", p.status(t)), ptr.To[int64](5)))
		assert.Equal(t, 5*time.Second, time.Since(start), "time until the pod was killed")
		synctest.Wait()
		status := p.m.ClassifyContainers(nil, p.pod, p.status(t))
		assert.Equal(t, kubecontainer.ContainerStateExited, status.FindContainerStatusByName("w").State, "reported at last")
		assert.Len(t, p.hooks.started, 1, "preStop hooks")
		assert.Zero(t, p.requests.syncs.Load(), "requested syncs of the pod that is gone")
		assert.Empty(t, p.m.containerStarts.pods, "known starts")
		assert.Equal(t, []string{"main: exited", "w: exited"}, p.statuses(t))
	})
}

// failingPostStart lets the first postStart hook fail.
type failingPostStart struct {
	*hookRunner
	failed atomic.Bool
}

func (r *failingPostStart) Run(ctx context.Context, id kubecontainer.ContainerID, pod *v1.Pod, container *v1.Container, handler *v1.LifecycleHandler) (string, error) {
	if handler != container.Lifecycle.PostStart {
		return r.hookRunner.Run(ctx, id, pod, container, handler)
	}
	if r.failed.Swap(true) {
		return "", nil
	}
	return "no", errors.New("no")
}

func TestPreStopHookAfterAFailedPostStartHookRunsOnce(t *testing.T) {
	for name, change := range map[string]func(t *testing.T, p *restartingPod){
		"nothing changes": func(*testing.T, *restartingPod) {},
		"removed":         func(t *testing.T, p *restartingPod) { p.remove("added") },
		"another image":   func(t *testing.T, p *restartingPod) { p.setImage("added", "new") },
		"pod deleted": func(t *testing.T, p *restartingPod) {
			running := kubecontainer.ConvertPodStatusToRunningPod("test", p.status(t))
			go func() { assert.NoError(t, p.m.KillPod(context.Background(), p.pod, running, ptr.To[int64](20))) }()
		},
	} {
		t.Run(name, func(t *testing.T) {
			testRestarts(t, nil, func(t *testing.T, p *restartingPod) {
				p.hooks.release = make(chan struct{})
				p.m.runner = &failingPostStart{hookRunner: p.hooks}
				added := container("added", "a")
				added.Lifecycle = &v1.Lifecycle{
					PostStart: &v1.LifecycleHandler{Exec: &v1.ExecAction{Command: []string{"hi"}}},
					PreStop:   &v1.LifecycleHandler{Exec: &v1.ExecAction{Command: []string{"bye"}}},
				}
				p.add(added)
				p.sync(t)
				require.Len(t, p.hooks.started, 1, "its preStop hook runs")

				change(t, p)
				if name != "pod deleted" {
					p.sync(t)
				}
				time.Sleep(10 * time.Second)
				close(p.hooks.release)
				time.Sleep(time.Minute)
				synctest.Wait()
				close(p.hooks.started)
				hooks := map[string]int{}
				for hook := range p.hooks.started {
					hooks[hook]++
				}
				assert.Equal(t, 1, hooks["added bye"], "preStop hooks of the container")
				p.hooks.started = make(chan string, 100)
			})
		})
	}
}

func TestKillForARestartThatFailsIsReportedAndTriedAgain(t *testing.T) {
	testRestarts(t, nil, func(t *testing.T, p *restartingPod) {
		killErrors := func(result kubecontainer.PodSyncResult) (errs []error) {
			for _, r := range result.SyncResults {
				if r.Action == kubecontainer.KillContainer && r.Error != nil {
					errs = append(errs, r.Error)
				}
			}
			return errs
		}
		p.stubborn.errs = []error{errors.New("runtime is not well")}
		p.setImage("w", "new")
		p.hooks.release = make(chan struct{})
		_, result := p.syncAtOnce(t)
		require.Empty(t, killErrors(result), "before it fails")
		close(p.hooks.release)
		synctest.Wait()
		require.EqualValues(t, 1, p.requests.syncs.Swap(0), "requested syncs")

		_, result = p.syncAtOnce(t)
		assert.Equal(t, []error{kubecontainer.ErrKillContainer}, killErrors(result), "the next sync fails, so that it is tried again later")
		synctest.Wait()
		assert.Len(t, p.stubborn.stops, 1, "it is not tried again at once")
		assert.Zero(t, p.requests.syncs.Load(), "requested syncs after the failure was reported")
		p.syncAtOnce(t)
		time.Sleep(restartGrace)
		p.follow(t)
		assert.Equal(t, 1, p.instance(t, "w").RestartCount, "restart count")
	})
}

func TestContainerIsStartedOnceWhateverTheSyncKnowsOfItsKill(t *testing.T) {
	for name, isEndSeen := range map[string]bool{"the status is from before the end of the kill": false, "the kill ends during the sync": true} {
		t.Run(name, func(t *testing.T) {
			testRestarts(t, func(pod *v1.Pod) { pod.Spec.RestartPolicy = v1.RestartPolicyNever }, func(t *testing.T, p *restartingPod) {
				p.setImage("w", "new")
				p.syncAtOnce(t)
				before := p.status(t)
				if isEndSeen {
					before = p.m.ClassifyContainers(nil, p.pod, before)
				}
				time.Sleep(restartGrace)
				synctest.Wait()
				if !isEndSeen {
					before = p.m.ClassifyContainers(nil, p.pod, before)
				}
				p.m.SyncPod(p.tCtx, p.pod, before, nil, p.backOff, false)
				p.follow(t)
				p.settle(t)
				assert.Equal(t, 1, p.instance(t, "w").RestartCount, "restart count")
				assert.Equal(t, kubecontainer.ContainerStateRunning, p.instance(t, "w").State)
				assert.Len(t, p.stubborn.stops, 1, "kills")
			})
		})
	}
}

func TestLastContainerThatIsKilledEndsThePodWhenItHasStopped(t *testing.T) {
	testRestarts(t, func(pod *v1.Pod) { pod.Spec.RestartPolicy = v1.RestartPolicyNever }, func(t *testing.T, p *restartingPod) {
		p.stubborn.kill(p.running(t)["main"])
		p.m.livenessManager.Set(p.instance(t, "w").ID, proberesults.Failure, p.pod)
		p.syncAtOnce(t)
		p.add(container("added", "a"))
		p.syncAtOnce(t)
		assert.Contains(t, p.running(t), "added", "the pod goes on")
		p.stubborn.kill(p.running(t)["added"])
		time.Sleep(restartGrace)
		p.follow(t)
		assert.Equal(t, runtimeapi.PodSandboxState_SANDBOX_NOTREADY, p.status(t).SandboxStatuses[0].State)
	})
}

func TestPodWhoseContainersCannotChangeIsRestartedByTheSync(t *testing.T) {
	testRestarts(t, nil, func(t *testing.T, p *restartingPod) {
		p.pod.Annotations = map[string]string{"kubernetes.io/config.source": "file"}
		p.setImage("w", "new")
		start := time.Now()
		p.sync(t)
		assert.Equal(t, restartGrace, time.Since(start), "time that the sync waited")
		assert.Equal(t, 1, p.instance(t, "w").RestartCount, "restart count")
		assert.Zero(t, p.requests.syncs.Load(), "requested syncs")
	})
}

func TestAllContainersRestartSideBySide(t *testing.T) {
	testRestarts(t, func(pod *v1.Pod) {
		// Not more than may be killed at the same time.
		for _, name := range []string{"a", "b"} {
			pod.Spec.Containers = append(pod.Spec.Containers, container(name, name))
		}
		sidecar := container("sidecar", "a")
		sidecar.RestartPolicy = ptr.To(v1.ContainerRestartPolicyAlways)
		pod.Spec.InitContainers = []v1.Container{sidecar}
	}, func(t *testing.T, p *restartingPod) {
		featuregatetesting.SetFeatureGatesDuringTest(t, utilfeature.DefaultFeatureGate, featuregatetesting.FeatureOverrides{
			features.ContainerRestartRules:                true,
			features.RestartAllContainersOnContainerExits: true,
		})
		p.stubborn.isStubborn = func(string) bool { return true }
		sidecar := p.running(t)["sidecar"]
		start := time.Now()
		result := p.m.SyncPod(p.tCtx, p.pod, p.m.ClassifyContainers(nil, p.pod, p.status(t)), nil, p.backOff, true)
		require.NoError(t, result.Error())
		assert.Equal(t, 2*minimumGracePeriodInSeconds*time.Second, time.Since(start), "the main containers, and then the sidecar")
		assert.Equal(t, 4, slices.Index(p.stubborn.stops, sidecar), "the sidecar is killed last")
		assert.Len(t, p.stubborn.stops, 5, "kills")
		assert.Empty(t, p.statuses(t))
	})
}

func TestStepThatIsDoneDoesNotRunAgainInAnotherSandbox(t *testing.T) {
	p := newDynamicPod(t, container("main", "a"))
	p.settle(t)
	for _, name := range []string{"done", "going-on"} {
		step := container(name, "a")
		if name == "done" {
			step.RestartPolicy = ptr.To(v1.ContainerRestartPolicyNever)
		}
		p.pod.Spec.Containers = append(p.pod.Spec.Containers, step)
	}
	p.settle(t)
	require.NoError(t, p.runtime.StopContainer(p.tCtx, p.running(t)["done"], 0))
	p.settle(t)
	for _, sandbox := range p.runtime.Sandboxes {
		require.NoError(t, p.runtime.StopPodSandbox(p.tCtx, sandbox.Id))
	}
	p.settle(t)
	var names []string
	for name := range p.running(t) {
		names = append(names, name)
	}
	assert.ElementsMatch(t, []string{"main", "going-on"}, names, "containers that run in the new sandbox")
}

func TestInitContainersRunAgainWhenAllContainersRestart(t *testing.T) {
	for name, wait := range map[string]time.Duration{
		"while a removed container stops":          0,
		"when the status of a removed one is kept": restartGrace,
	} {
		t.Run(name, func(t *testing.T) {
			testRestarts(t, nil, func(t *testing.T, p *restartingPod) {
				featuregatetesting.SetFeatureGatesDuringTest(t, utilfeature.DefaultFeatureGate, featuregatetesting.FeatureOverrides{
					features.ContainerRestartRules:                true,
					features.RestartAllContainersOnContainerExits: true,
				})
				p.pod.Status.ContainerStatuses = []v1.ContainerStatus{{
					Name: "w", ContainerID: p.instance(t, "w").ID.String(), State: v1.ContainerState{Running: &v1.ContainerStateRunning{}},
				}}
				p.remove("w")
				p.pod.Spec.InitContainers = []v1.Container{container("init", "a")}
				p.syncAtOnce(t)
				time.Sleep(wait)
				synctest.Wait()
				require.Equal(t, wait == 0, p.running(t)["w"] != "", "the removed container runs")

				result := p.m.SyncPod(p.tCtx, p.pod, p.m.ClassifyContainers(nil, p.pod, p.status(t)), nil, p.backOff, true)
				require.NoError(t, result.Error())
				status, _ := p.sync(t)

				assert.Equal(t, []string{"init: running"}, p.statuses(t))
				assert.Equal(t, []string{"w"}, kept(status), "removed containers whose status is kept")
			})
		})
	}
}

func TestPodCgroupHasRoomForAContainerUntilItsRestart(t *testing.T) {
	if goruntime.GOOS != "linux" {
		t.Skip("unsupported OS")
	}
	withLimits := func(c v1.Container, cpu, memory string) v1.Container {
		limits := v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu), v1.ResourceMemory: resource.MustParse(memory)}
		c.Resources = v1.ResourceRequirements{Requests: limits, Limits: limits}
		return c
	}
	for _, isAddedAtOnce := range []bool{false, true} {
		testPodCgroupUntilRestart(t, withLimits, isAddedAtOnce)
	}
}

// testPodCgroupUntilRestart restarts a container with a smaller limit, and adds another one in the same change or later.
func testPodCgroupUntilRestart(t *testing.T, withLimits func(c v1.Container, cpu, memory string) v1.Container, isAddedAtOnce bool) {
	featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.MemoryQoS, false)
	var cgroup *podCgroup
	testRestarts(t, func(pod *v1.Pod) {
		for i := range pod.Spec.Containers {
			c := &pod.Spec.Containers[i]
			*c = withLimits(*c, "1", "100")
			c.ResizePolicy = []v1.ContainerResizePolicy{{ResourceName: v1.ResourceMemory, RestartPolicy: v1.RestartContainer}}
		}
		pod.Status.QOSClass = v1.PodQOSGuaranteed
	}, func(t *testing.T, p *restartingPod) {
		cgroup = &podCgroup{ContainerManager: p.m.containerManager, usage: 150, config: cm.ResourceConfig{
			Memory: ptr.To[int64](200), CPUQuota: ptr.To[int64](200000), CPUPeriod: ptr.To[uint64](100000), CPUShares: ptr.To[uint64](2048),
		}}
		p.m.containerManager, p.m.cpuCFSQuota = cgroup, true
		p.requests.PodStats = map[types.UID]*statsapi.PodStats{p.pod.UID: {Memory: &statsapi.MemoryStats{UsageBytes: ptr.To[uint64](150)}}}

		p.pod = p.pod.DeepCopy()
		p.pod.Spec.Containers[1] = withLimits(p.pod.Spec.Containers[1], "1", "40")
		added := withLimits(container("added", "a"), "1", "100")
		if isAddedAtOnce {
			p.add(added)
		}
		for range 3 {
			_, result := p.syncAtOnce(t)
			require.NoError(t, result.Error())
		}
		if !isAddedAtOnce {
			assert.Empty(t, cgroup.writes, "while the old instance runs")
			p.add(added)
			p.syncAtOnce(t)
		}
		assert.Equal(t, []string{"memory 300, quota 300000, shares 3072"}, cgroup.writes, "room for an added container, and for the old instance")

		cgroup.writes, cgroup.usage = nil, 50
		time.Sleep(restartGrace)
		p.follow(t)
		assert.Equal(t, []string{"memory 240, quota 300000, shares 3072"}, cgroup.writes, "when the old instance has stopped")
		assert.Equal(t, 1, p.instance(t, "w").RestartCount, "restart count")
		assert.False(t, p.m.AreContainersChanging(p.pod, p.m.ClassifyContainers(nil, p.pod, p.status(t))), "all done")
	})
}

// The feature gate alone changes nothing for the pods that are there.
func TestPodThatWasNeverUpdatedRestartsAsEver(t *testing.T) {
	testStarts(t, func(t *testing.T, p *startingPod) {
		start := time.Now()
		require.NoError(t, p.runtime.StopContainer(p.tCtx, p.running(t)["main"], 0))
		for _, c := range p.runtime.Containers {
			c.ExitCode, c.FinishedAt = exitCodeOfSIGKILL, start.UnixNano()
		}
		_, result := p.sync(t)
		require.NoError(t, result.Error())
		assert.Contains(t, p.running(t), "main", "started by the sync itself")
		assert.Zero(t, time.Since(start), "time that the sync waited")
		assert.False(t, p.m.HasStarts(p.pod.UID), "starts in the background")
	})
}

func TestResizeByRestartEndsWhenTheContainerRunsAgain(t *testing.T) {
	for name, isSidecar := range map[string]bool{"main container": false, "sidecar": true} {
		t.Run(name, func(t *testing.T) {
			testRestarts(t, func(pod *v1.Pod) {
				w := &pod.Spec.Containers[1]
				w.Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse("1")}
				w.ResizePolicy = []v1.ContainerResizePolicy{{ResourceName: v1.ResourceCPU, RestartPolicy: v1.RestartContainer}}
				if isSidecar {
					asSidecar(pod)
				}
			}, func(t *testing.T, p *restartingPod) {
				// A sidecar with a liveness probe is resized when that has a result.
				p.m.livenessManager.Set(p.instance(t, "w").ID, proberesults.Success, p.pod)
				isInProgress := func() bool {
					return p.m.IsPodResizeInProgress(p.pod, p.m.ClassifyContainers(nil, p.pod, p.status(t)))
				}
				assert.False(t, isInProgress(), "before the resize")
				p.pod = p.pod.DeepCopy()
				kubecontainer.GetContainerSpec(p.pod, "w").Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse("2")}
				slow := &slowRuntime{RuntimeService: p.m.runtimeService, release: make(chan struct{})}
				p.m.runtimeService = slow
				p.syncAtOnce(t)
				assert.True(t, isInProgress(), "while the old instance stops")
				time.Sleep(restartGrace)
				synctest.Wait()
				p.sync(t)
				assert.True(t, isInProgress(), "while the new one starts")
				close(slow.release)
				synctest.Wait()
				assert.False(t, isInProgress(), "as soon as it runs")
				p.settle(t)
				require.Equal(t, 1, p.instance(t, "w").RestartCount)
			})
		})
	}
}
