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

package swap

import (
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// maxRejections limits the attempts of an update that has no alternative, such as a rollback. For
// example, Kubernetes 1.38 rejects the removal of a container until that container has a status.
const maxRejections = 30

// upgrade plans the next step for one pod. Each state has a method, which returns the updated pod,
// or nil to wait. The state changes after the pod shows that update.
type upgrade struct {
	request *Request
	rollout *rollout
	now     time.Time
	// pod and record are as observed. record is nil unless the pod is in the middle of an upgrade.
	pod    *v1.Pod
	record *record
	// progress is the only part that the methods modify.
	progress *Progress
}

// enter sets the state and the message. A new state restarts the timers.
func (u *upgrade) enter(state State, message string) {
	p := u.progress
	if state != p.State {
		p.since = u.now
		p.goal = stopwatch{}
		p.configError = stopwatch{}
	}
	p.State = state
	p.Message = message
}

func (u *upgrade) elapsed() time.Duration {
	return u.now.Sub(u.progress.since)
}

// hasTimedOut returns true if the state has lasted longer than the timeout plus the time that it is
// expected to take.
func (u *upgrade) hasTimedOut(expected time.Duration) bool {
	return u.request.Timeout > 0 && u.elapsed() > u.request.Timeout+expected
}

func (u *upgrade) timeoutError() error {
	return fmt.Errorf("timed out after %v while %s", u.request.Timeout, u.progress.Message)
}

// needs returns true if replacing the old container takes a placeholder with the role.
func (u *upgrade) needs(role string, old *v1.Container) bool {
	// Only a Running pod can get more containers.
	if slices.Contains(u.request.SkipPlaceholders, role) || u.pod.Status.Phase != v1.PodRunning {
		return false
	}
	method := u.request.Method
	if u.record != nil {
		// The record can be that of a command with another method.
		method = u.record.Method
	}
	switch role {
	case hold:
		return u.pod.Spec.RestartPolicy != v1.RestartPolicyAlways || restartPolicy(u.pod, old) != v1.ContainerRestartPolicyAlways
	case pull:
		return method != Overlap && u.request.define(u.request.New, old).Image != old.Image
	case drain:
		return method != Overlap && u.shouldDrain()
	}
	return method == Replace
}

// proceed returns the next update of a pod whose upgrade is in progress.
func (u *upgrade) proceed() *v1.Pod {
	p := u.progress
	if p.rejections >= maxRejections {
		u.enter(Failed, fmt.Sprintf("the upgrade is incomplete: %v; fix that, and run the command again", p.rejection))
		return nil
	}
	if updated := u.advance(); updated != nil {
		return updated
	}
	// Another endpoint has failed since the drain began, so a Service depends on this pod (U7).
	if drainer := findPlaceholder(u.pod, drain); drainer != nil && u.rollout.endpoints.isNeeded(u.pod) {
		e := u.edit()
		e.remove(drainer)
		return e.save(p.State)
	}
	if u.record.Expiry.Sub(u.now) < lease/2 {
		return u.renew()
	}
	return nil
}

// renew extends the lease. Like each update while the old container runs, it records what is ready.
func (u *upgrade) renew() *v1.Pod {
	e := u.edit()
	if old := find(u.pod, u.record.Old.Name); old != nil && u.progress.State.canWithdraw() {
		e.noteHealth(old)
	}
	return e.save(u.progress.State)
}

// advance calls the method of the state.
func (u *upgrade) advance() *v1.Pod {
	p := u.progress
	if !p.State.isReverting() {
		if p.failure != "" {
			return u.revert(u.edit())
		}
		if updated := u.checkOthers(); updated != nil {
			return updated
		}
	}
	switch p.State {
	case Preparing, Draining:
		return u.prepare()
	case Stopping:
		return u.awaitOldStop()
	case Starting:
		return u.awaitStart()
	case Probing:
		return u.probe()
	case Verifying:
		return u.verify()
	case RollbackDraining:
		return u.awaitRollbackDrain()
	case RollbackStopping:
		return u.awaitNewStop()
	case Restoring:
		return u.awaitRestore()
	default:
		return u.awaitReturn()
	}
}

// checkOthers ends the upgrade if another client has interfered, if the work of the pod or of the
// new container has ended, or if another container has restarted (U1).
func (u *upgrade) checkOthers() *v1.Pod {
	r, current := u.record, u.record.current(u.pod)
	switch {
	case current == nil || !r.State.canRollBack():
	case r.Method == Restart && current.Image != r.NewImage:
		e := u.edit()
		if current.Image != r.Old.Image {
			e.record.SkipReason = fmt.Sprintf("another client changed the image of container %s to %s", current.Name, current.Image)
		}
		return e.returnToService("")
	case !isNamed(current.Name, u.request.New):
		// A restored container also has the marker, so the record can be a copy from before a rollback.
		return u.edit().clear()
	case hasSucceeded(u.pod, current) && u.hasWorkEnded():
		return u.edit().clear()
	case u.isFinishedTask(current):
		return u.finish(current)
	}
	if name := firstRestarted(u.pod, r.Attempts); name != "" {
		return u.fail(notReadyError(u.pod, name))
	}
	return nil
}

// isObserved returns true if the pod's status describes its current spec.
func isObserved(pod *v1.Pod) bool {
	return pod.Status.ObservedGeneration >= pod.Generation
}

func restartPolicy(pod *v1.Pod, c *v1.Container) v1.ContainerRestartPolicy {
	return ptr.Deref(c.RestartPolicy, v1.ContainerRestartPolicy(pod.Spec.RestartPolicy))
}
