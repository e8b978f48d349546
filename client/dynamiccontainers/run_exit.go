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

package dynamiccontainers

import (
	"context"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"dynamic-containers/client/internal/stdio"
)

// awaitExit waits until the container has exited and its output is complete, or until either has
// become impossible. The time limit counts as a cancellation.
func (a *attempt) awaitExit(ctx context.Context, pod *v1.Pod, s *stream, seen *observation) {
	type podReport struct {
		status *ExitStatus
		err    error
	}
	watchCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	client, added := a.client, seen.container
	reported := make(chan podReport, 1)
	go func() {
		pod, err := client.Wait(watchCtx, pod, added.Name, exitedUnchanged(added))
		if err != nil {
			reported <- podReport{err: err}
			return
		}
		reported <- podReport{status: exitStatusOf(pod, added.Name)}
		s.noteExit()
	}()

	hasExitCode := func() bool { return seen.status != nil || exitStatusFromMarker(added, seen.markerCode) != nil }
	timeLimit, overLimit := a.watchTimeLimit(watchCtx, s), s.overLimit
	for streaming := s.done; streaming != nil || !hasExitCode(); {
		select {
		case <-timeLimit:
			timeLimit = nil
			// After the exit, only the caller's writer is slow.
			if seen.status == nil {
				seen.cancellation = a.timeLimitError()
				return
			}
		case <-overLimit:
			overLimit = nil
		case <-streaming:
			streaming = nil
			s.record(seen)
		case report := <-reported:
			seen.status, seen.stopErr = report.status, report.err
		case <-ctx.Done():
		}
		switch {
		case ctx.Err() != nil:
			seen.cancellation = context.Cause(ctx)
			return
		case seen.stopErr != nil && seen.holder != "":
			// Only a released command can block the canceled stream, with its output.
			if s.cancel(nil); s.endsWithin(time.Second) {
				s.record(seen)
			}
			return
		case s.isOverLimit() && seen.status != nil:
			seen.cancellation, seen.isStopped, seen.hasTerminated = a.timeLimitError(), true, true
			s.drain(a.cmd.WaitDelay, seen)
			return
		case s.isOverLimit() && seen.streamErr != nil:
			seen.cancellation = a.timeLimitError()
			return
		case seen.stopErr != nil || seen.streamErr != nil:
			return
		}
	}
}

// findWhyUnreleased reads the pod, because an attach can fail before the watch has shown the cause.
func (a *attempt) findWhyUnreleased(ctx context.Context, seen *observation) {
	pod, err := a.client.get(ctx, a.pod)
	if apierrors.IsNotFound(err) {
		seen.stopErr = err
	}
	if err != nil {
		return
	}
	name := seen.container.Name
	seen.hasHolderTimedOut = hasHolderTimedOut(FindStatus(pod, name))
	seen.hasPodCompleted = hasWorkloadCompleted(pod)
	if hasExited, err := checkMilestone(pod, name, Exited); err != nil {
		seen.stopErr = err
	} else if hasExited {
		seen.status = exitStatusOf(pod, name)
	}
}

// hasHolderTimedOut returns true if an unreleased container has run for as long as its holder
// waits. status can be nil.
func hasHolderTimedOut(status *v1.ContainerStatus) bool {
	if status == nil || LastExit(status) == nil {
		return false
	}
	// The times are in whole seconds.
	exit := LastExit(status)
	return !exit.StartedAt.IsZero() && exit.FinishedAt.Sub(exit.StartedAt.Time) >= stdio.ReleaseTimeout-time.Second
}

// exitedUnchanged returns the milestone Exited, but fails if an update makes the kubelet stop the
// added container.
func exitedUnchanged(added *v1.Container) Milestone {
	return func(pod *v1.Pod, name string) (bool, error) {
		if c := FindContainer(pod.Spec.Containers, name); c != nil && needsRestart(added, c) {
			return false, &Failure{Container: name, Explanation: "its image or resources were updated, which restarts it"}
		}
		return Exited(pod, name)
	}
}

func needsRestart(before, after *v1.Container) bool {
	for _, policy := range after.ResizePolicy {
		name := policy.ResourceName
		isUnchanged := after.Resources.Requests[name].Equal(before.Resources.Requests[name]) && after.Resources.Limits[name].Equal(before.Resources.Limits[name])
		if policy.RestartPolicy == v1.RestartContainer && !isUnchanged {
			return true
		}
	}
	return after.Image != before.Image
}

// exitStatusOf returns nil if the container has no status, or has not exited.
func exitStatusOf(pod *v1.Pod, name string) *ExitStatus {
	status := FindStatus(pod, name)
	if status == nil || LastExit(status) == nil {
		return nil
	}
	exit := LastExit(status)
	if exit.ExitCode == 0 {
		return &ExitStatus{Reason: exit.Reason}
	}
	return &ExitStatus{Code: int(exit.ExitCode), Reason: exit.Reason, Message: exit.Message}
}
