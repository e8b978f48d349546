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
	"maps"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// startWait is how long a sync waits for the containers that it starts in a running pod. It is much
// more than a start takes, so that nearly every start is reported by the sync that began it. What
// takes longer, like a pull, a postStart hook or a runtime that hangs, does not hold up the removals,
// restarts and resizes that come meanwhile.
const startWait = time.Second

// killWait is how long the kill of a pod waits for the starts in it that were cancelled: more than the runtime takes to carry out
// a call that it has got already, also on a busy node.
const killWait = 10 * time.Second

// containerStarts knows the starts of containers in running pods that are in flight, or have ended
// since the last sync of the pod, and the kills that come before (kuberuntime_restarts.go). No container
// is started while there is one of its name. The zero value is ready to use.
type containerStarts struct {
	lock sync.Mutex
	pods map[types.UID]map[string]*containerStart // by pod and container name
}

// containerStart is the start of a container.
type containerStart struct {
	container *v1.Container
	run       func(ctx context.Context)
	// killed is the instance that was killed to start the container again, nil if it was not. isKill is
	// set as long as it is killed, and until the container is started.
	killed *killedInstance
	isKill bool

	cancel context.CancelFunc
	// done is closed when the start has ended.
	done chan struct{}

	// The lock of containerStarts is held for these.
	results []*kubecontainer.SyncResult
	// isLeft is set when nothing waits for the start any more.
	isLeft bool
	// isOutdated is set when the start was cancelled because the container is not to be, or not like
	// this, any more.
	isOutdated bool
	// isSkipped is set when a sync did not start the container because of this start.
	isSkipped bool
}

func (s *containerStart) hasEnded() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// hasFailed returns true if an error is known of the start.
func (s *containerStart) hasFailed() bool {
	return slices.ContainsFunc(s.results, func(r *kubecontainer.SyncResult) bool { return r.Error != nil })
}

func (s *containerStart) abandon() {
	s.isOutdated = true
	s.cancel()
}

func (s *containerStarts) add(podUID types.UID, start *containerStart) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if s.pods == nil {
		s.pods = map[types.UID]map[string]*containerStart{}
	}
	if s.pods[podUID] == nil {
		s.pods[podUID] = map[string]*containerStart{}
	}
	if previous := s.pods[podUID][start.container.Name]; previous != nil && !start.isKill {
		start.killed = previous.killed
	}
	s.pods[podUID][start.container.Name] = start
}

// addResult adds the result to the start of the container that is in flight, or to that of the sync,
// which the start is part of then.
func (s *containerStarts) addResult(podUID types.UID, container *v1.Container, result *kubecontainer.SyncResult, syncResult *kubecontainer.PodSyncResult) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if start := s.pods[podUID][container.Name]; start != nil && !start.isKill && start.container == container {
		start.results = append(start.results, result)
		return
	}
	syncResult.AddSyncResult(result)
}

// end makes the start one that has ended, and returns whether something still waits for it.
func (s *containerStarts) end(podUID types.UID, start *containerStart) (isAwaited bool) {
	s.lock.Lock()
	defer s.lock.Unlock()
	start.cancel()
	close(start.done)
	if start.isKill && start.isOutdated {
		s.delete(podUID, start)
		return true
	}
	return !start.isLeft
}

// delete forgets the start. The caller holds the lock.
func (s *containerStarts) delete(podUID types.UID, start *containerStart) {
	starts := s.pods[podUID]
	if starts[start.container.Name] == start {
		delete(starts, start.container.Name)
	}
	if len(starts) == 0 {
		delete(s.pods, podUID)
	}
}

// take returns the results of the starts in the pod that have ended, and forgets those. The others
// are left to end without a sync that waits for them. It also returns whether there may be something
// to start that the sync did not start because of them: in place of what was abandoned, or again.
func (s *containerStarts) take(podUID types.UID) (results []*kubecontainer.SyncResult, incomplete bool) {
	s.lock.Lock()
	defer s.lock.Unlock()
	starts := s.pods[podUID]
	for _, name := range slices.Sorted(maps.Keys(starts)) {
		start := starts[name]
		if !start.hasEnded() {
			start.isLeft = true
			continue
		}
		if !start.isOutdated {
			results = append(results, start.results...)
		}
		// What has failed is tried again after the back-off of the sync that reports it.
		incomplete = incomplete || start.isOutdated || (start.isSkipped || start.isKill) && !start.hasFailed()
		if restart := start.dueRestart(); restart != nil {
			starts[name] = restart
			continue
		}
		s.delete(podUID, start)
	}
	return results, incomplete
}

// ended returns the results that take would return.
func (s *containerStarts) ended(podUID types.UID) (results []*kubecontainer.SyncResult) {
	s.lock.Lock()
	defer s.lock.Unlock()
	for _, start := range s.pods[podUID] {
		if start.hasEnded() && !start.isOutdated {
			results = append(results, start.results...)
		}
	}
	return results
}

// any returns true if a start in the pod is in flight, or was since the last sync.
func (s *containerStarts) any(podUID types.UID) bool {
	s.lock.Lock()
	defer s.lock.Unlock()
	return len(s.pods[podUID]) > 0
}

// describe says in the input for the stages of the pod's containers what is known of their starts.
func (s *containerStarts) describe(podUID types.UID, in *kubecontainer.ContainersInput) {
	s.lock.Lock()
	defer s.lock.Unlock()
	in.StartsInFlight, in.StartsEnded, in.Killed = sets.New[string](), sets.New[string](), map[string]kubecontainer.ContainerStage{}
	for name, start := range s.pods[podUID] {
		switch {
		case start.isKill:
		case start.hasEnded():
			in.StartsEnded.Insert(name)
		default:
			in.StartsInFlight.Insert(name)
		}
		if stage := start.stageOfKilled(); stage != "" {
			in.Killed[start.killed.id] = stage
			start.killed.isSeen = stage == kubecontainer.ContainerToStart
		}
	}
}

// skip takes note that a sync did not start the container because of its start.
func (s *containerStarts) skip(podUID types.UID, name string) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if start := s.pods[podUID][name]; start != nil && !start.isKill {
		start.isSkipped = true
	}
}

// abandonOutdated cancels the starts of containers that were removed from the pod, or replaced, or
// have another image.
func (s *containerStarts) abandonOutdated(pod *v1.Pod) {
	s.lock.Lock()
	defer s.lock.Unlock()
	for name, start := range s.pods[pod.UID] {
		spec := kubecontainer.GetContainerSpec(pod, name)
		if !start.isKill && (!kubecontainer.IsSameContainer(spec, start.container) || spec.Image != start.container.Image) {
			start.abandon()
		}
	}
}

// abandon cancels the start of the container, if it is in flight.
func (s *containerStarts) abandon(podUID types.UID, container *v1.Container) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if start := s.pods[podUID][container.Name]; start != nil && !start.isKill && start.container == container {
		start.abandon()
	}
}

// abandonAll cancels the starts in the pod and returns them. The caller waits for them. Kills go on,
// and nothing follows them.
func (s *containerStarts) abandonAll(podUID types.UID) (starts []*containerStart) {
	s.lock.Lock()
	defer s.lock.Unlock()
	for _, start := range s.pods[podUID] {
		switch {
		case !start.isKill:
			start.abandon()
			start.isLeft = false
			starts = append(starts, start)
		case start.hasEnded():
			s.delete(podUID, start)
		default:
			start.isOutdated = true
		}
	}
	return starts
}

// forget drops what is known of the starts, which the caller has waited for.
func (s *containerStarts) forget(podUID types.UID, starts []*containerStart) {
	s.lock.Lock()
	defer s.lock.Unlock()
	for _, start := range starts {
		s.delete(podUID, start)
	}
}

// EndedStarts implements kubecontainer.BackgroundStarts.
func (m *kubeGenericRuntimeManager) EndedStarts(podUID types.UID) kubecontainer.PodSyncResult {
	return kubecontainer.PodSyncResult{SyncResults: m.containerStarts.ended(podUID)}
}

// HasStarts implements kubecontainer.BackgroundStarts.
func (m *kubeGenericRuntimeManager) HasStarts(podUID types.UID) bool {
	return m.containerStarts.any(podUID)
}

// startContainers starts the containers of the pod and adds the results of all starts that have
// ended to that of the sync. Containers that are added to a pod that runs, or restarted in it, start
// side by side: only the first start is in the order of the spec. The sync waits for them, but not
// longer than startWait: what takes longer goes on, and requests a sync when it has ended.
func (m *kubeGenericRuntimeManager) startContainers(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, starts []*containerStart, result *kubecontainer.PodSyncResult) {
	if kubecontainer.HasRun(pod, podStatus) {
		for _, start := range starts {
			m.outliveSandboxStop(podStatus, start)
			// What is started goes on when the sync is cancelled, until the pod is killed.
			m.startInBackground(context.WithoutCancel(ctx), pod.UID, start)
		}
		waitForStarts(ctx, slices.DeleteFunc(starts, func(start *containerStart) bool { return start.isLeft }), startWait)
	} else {
		for _, start := range starts {
			start.run(ctx)
		}
	}
	m.takeEndedStarts(ctx, pod.UID, result)
}

// uninterrupted returns the context for the call that starts a container of a pod that runs. If a removal cancelled it, containerd would
// kill runc at work: with cgroup v1, what it has frozen at that moment stays, and the pod can never be deleted.
func uninterrupted(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus) context.Context {
	if kubecontainer.HasRun(pod, podStatus) {
		return context.WithoutCancel(ctx)
	}
	return ctx
}

// withMountedVolumes returns the pod with only those of its volumes that the container mounts.
func withMountedVolumes(pod *v1.Pod, container *v1.Container) *v1.Pod {
	with := *pod
	with.Spec.Volumes = slices.DeleteFunc(slices.Clone(pod.Spec.Volumes), func(volume v1.Volume) bool {
		return !slices.ContainsFunc(container.VolumeMounts, func(mount v1.VolumeMount) bool { return mount.Name == volume.Name })
	})
	return &with
}

// waitForStarts waits until the starts have ended, but not longer than that.
func waitForStarts(ctx context.Context, starts []*containerStart, patience time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, start := range starts {
		select {
		case <-start.done:
		case <-ctx.Done():
		}
	}
}

func (m *kubeGenericRuntimeManager) startInBackground(ctx context.Context, podUID types.UID, start *containerStart) {
	startCtx, cancel := context.WithCancelCause(ctx)
	start.cancel, start.done = func() { cancel(kubecontainer.ErrStartAbandoned) }, make(chan struct{})
	m.containerStarts.add(podUID, start)
	go func() {
		defer utilruntime.HandleCrashWithContext(ctx)
		defer func() {
			if isAwaited := m.containerStarts.end(podUID, start); !isAwaited {
				m.runtimeHelper.RequestPodSync(ctx, podUID)
			}
		}()
		start.run(startCtx)
	}()
}

// takeEndedStarts adds the results of the starts in the pod that have ended to that of the sync.
func (m *kubeGenericRuntimeManager) takeEndedStarts(ctx context.Context, podUID types.UID, result *kubecontainer.PodSyncResult) {
	results, incomplete := m.containerStarts.take(podUID)
	result.AddSyncResult(results...)
	if incomplete {
		// What is due now was not started by this sync, whose status may be from before its end.
		m.runtimeHelper.RequestPodSync(ctx, podUID)
	}
}

// cancelStarts cancels the starts in the pod that are in flight. It returns false if there were none
// since the last sync; otherwise a sync of the pod is requested when all have ended.
func (m *kubeGenericRuntimeManager) cancelStarts(ctx context.Context, podUID types.UID) bool {
	starts := m.containerStarts.abandonAll(podUID)
	m.takeEndedStarts(ctx, podUID, &kubecontainer.PodSyncResult{})
	return len(starts) > 0
}

// withStarted cancels the starts in the pod that are in flight, and returns the pod, when they have
// ended, with what they started. One that does not end, because the runtime hangs or its postStart hook does not
// heed the context, is not waited for any longer than killWait.
func (m *kubeGenericRuntimeManager) withStarted(ctx context.Context, runningPod kubecontainer.Pod) kubecontainer.Pod {
	starts := m.containerStarts.abandonAll(runningPod.ID)
	if len(starts) == 0 {
		return runningPod
	}
	waitForStarts(ctx, starts, killWait)
	m.containerStarts.forget(runningPod.ID, starts)
	current, err := m.GetPod(ctx, runningPod.ID)
	if err != nil {
		// They are killed with the sandbox.
		klog.FromContext(ctx).Error(err, "Failed to get recently started containers", "pod", klog.KRef(runningPod.Namespace, runningPod.Name))
		return runningPod
	}
	containers := slices.Clone(runningPod.Containers)
	for _, c := range current.Containers {
		if c.State == kubecontainer.ContainerStateRunning && runningPod.FindContainerByID(c.ID) == nil {
			containers = append(containers, c)
		}
	}
	runningPod.Containers = containers
	return runningPod
}
