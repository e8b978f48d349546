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

	v1 "k8s.io/api/core/v1"
	"k8s.io/kubectl/pkg/util/podutils"

	"dynamic-containers/client/dynamiccontainers"
)

// fail reverts the upgrade, and stops the rollout.
func (u *upgrade) fail(err error) *v1.Pod {
	u.progress.failure = err.Error()
	return u.revert(u.edit())
}

// skip withdraws the upgrade, and lets the rollout continue with the other pods.
func (u *upgrade) skip(reason string) *v1.Pod {
	e := u.edit()
	e.record.SkipReason = reason
	return u.withdraw(e)
}

// revert begins the withdrawal or the rollback.
func (u *upgrade) revert(e *update) *v1.Pod {
	e.record.Failure = u.progress.failure
	if u.record.State.canWithdraw() {
		return u.withdraw(e)
	}
	if e.record.Failure != "" {
		u.progress.Message = "rolling back: " + e.record.Failure
	}
	if findPlaceholder(u.pod, stop) != nil {
		// The old container is still terminating, and the new one was never added.
		return e.save(RollbackStopping)
	}
	// A rollback must not depend on a placeholder that admission denies.
	mayAddDrain := findPlaceholder(u.pod, drain) == nil && u.progress.rejection == nil
	if mayAddDrain && u.needs(drain, &u.record.Old) && u.record.current(u.pod) != nil {
		e.addPlaceholder(drain, u.record.current(u.pod))
		return e.save(RollbackDraining)
	}
	return u.stopNew(e)
}

// withdraw returns the pod as it was before the upgrade. The old container is untouched.
func (u *upgrade) withdraw(e *update) *v1.Pod {
	old := find(u.pod, u.record.Old.Name)
	if old == nil {
		return e.returnToService("")
	}
	if u.record.Method == Overlap {
		e.remove(u.record.current(u.pod))
	}
	if hasSucceeded(u.pod, old) {
		return e.returnToService("")
	}
	return e.returnToService(fmt.Sprintf("; container %s keeps running", old.Name))
}

// awaitRollbackDrain stops the new container after the pod has left its Services, or if it cannot.
func (u *upgrade) awaitRollbackDrain() *v1.Pod {
	p, drainer := u.progress, findPlaceholder(u.pod, drain)
	p.Message = u.drainMessage() + " for the rollback"
	if drainer == nil || dynamiccontainers.PendingUpdate(u.pod) != nil {
		// A deferred placeholder would also block the rollback.
		e := u.edit()
		e.remove(drainer)
		return u.stopNew(e)
	}
	p.goal.observe(isObserved(u.pod) && u.isDrained(), u.now)
	if p.goal.hasReached(u.request.DrainDelay, u.now) || u.hasTimedOut(u.request.DrainDelay) {
		return u.stopNew(u.edit())
	}
	return nil
}

// stopNew makes the kubelet stop the new container, which another client may have removed.
func (u *upgrade) stopNew(e *update) *v1.Pod {
	current := u.record.current(u.pod)
	if current == nil {
		e.exchangeForOld(nil)
		return e.save(Restoring)
	}
	e.record.NextImageID = u.record.ImageID
	e.noteStop(current)
	if u.needs(stop, current) {
		return e.holdResources(current, RollbackStopping)
	}
	e.exchangeForOld(current)
	return e.save(RollbackStopping)
}

// awaitNewStop waits until the stopped container has released its ports and files. A rollback has
// no alternative, so it continues after a timeout.
func (u *upgrade) awaitNewStop() *v1.Pod {
	u.progress.Message = fmt.Sprintf("waiting for container %s to terminate", u.record.Stopped)
	if !u.hasStopped() && !u.hasTimedOut(gracePeriod(u.pod)) {
		return nil
	}
	e := u.edit()
	if stopper := findPlaceholder(u.pod, stop); stopper != nil {
		e.exchangeForOld(stopper)
	}
	return e.save(Restoring)
}

// awaitRestore waits until the restored container is ready, if the old one was.
func (u *upgrade) awaitRestore() *v1.Pod {
	p, restored := u.progress, u.record.current(u.pod)
	if restored == nil {
		return u.edit().returnToService("; another client removed the restored container")
	}
	p.Message = fmt.Sprintf("waiting for the restored container %s to be ready", restored.Name)
	isReady := isObserved(u.pod) && statusOf(u.pod, restored.Name).Ready
	p.goal.observe(isReady, u.now)
	note := fmt.Sprintf("; rolled back to container %s with image %s", restored.Name, restored.Image)
	switch {
	case !u.record.OldReady || hasSucceeded(u.pod, restored) || p.goal.hasReached(statusDelay, u.now):
		return u.edit().returnToService(note)
	case !isReady && u.hasTimedOut(0):
		return u.edit().returnToService(note + ", which is not ready" + u.restoreObstacle(restored))
	}
	return nil
}

// restoreObstacle returns a clause that says why the restored container has not started, or "".
func (u *upgrade) restoreObstacle(restored *v1.Container) string {
	status := statusOf(u.pod, restored.Name)
	runsNewVersion := u.record.Method == Restart && !u.hasStopped()
	// During a hook, the status still shows the previous attempt, or the kubelet reports nothing.
	hasNewAttempt := status.ContainerID != "" && status.ContainerID != u.record.ContainerID
	mayRunHook := (status.State.Running == nil && !hasNewAttempt) || !isObserved(u.pod)
	hasHook := restored.Lifecycle != nil && restored.Lifecycle.PostStart != nil
	switch {
	case startFailureReason(&status) != "":
		return ": " + explainWaiting(&status)
	case hasHook && mayRunHook:
		return ": the kubelet is probably waiting for a postStart hook, and does not restart the container until that hook has returned"
	case runsNewVersion && restartAwaitsStartupProbe(u.pod, restored):
		return ": the kubelet restarts this sidecar only after the startup probe of the new version has succeeded or failed"
	}
	return ""
}

// awaitReturn deletes the record after the pod is back in service.
func (u *upgrade) awaitReturn() *v1.Pod {
	u.progress.Message = "waiting for the pod to be Ready"
	// A completed container can keep the pod from ever being Ready again.
	old := find(u.pod, u.record.Old.Name)
	isOldDone := old != nil && hasSucceeded(u.pod, old)
	if u.isBackInService() || isOldDone || u.hasTimedOut(0) {
		return u.edit().deleteRecord()
	}
	return nil
}

// cleanUp returns the update that reverts what another command has left in a waiting pod. It
// returns nil if there is nothing, or if the rollback would take the pod out of service.
func (u *upgrade) cleanUp() *v1.Pod {
	if u.request.DryRun {
		return nil
	}
	if u.record == nil {
		// prune leaves the annotation behind, and a user can delete it and leave the placeholders.
		if u.pod.Annotations[recordAnnotation] == "" && findFunc(u.pod, isPlaceholder) == nil {
			return nil
		}
		return u.edit().clear()
	}
	// A new container keeps its marker, so anyone could copy the record of a completed upgrade back
	// into the pod. That must not revert a container that this command leaves alone.
	isOwnPlaceholder := func(c v1.Container) bool { return isPlaceholder(c) && u.record.hasAdded(c) }
	if !isNamed(u.record.Old.Name, u.request.Old) && !slices.ContainsFunc(u.pod.Spec.Containers, isOwnPlaceholder) {
		return u.edit().clear()
	}
	if u.record.State.canRollBack() && u.isFinishedTask(u.record.current(u.pod)) {
		return u.edit().clear()
	}
	if u.record.State.canRollBack() && podutils.IsPodReady(u.pod) {
		return nil
	}
	return u.takeOver()
}

// takeOver makes an expired record that of this command, and reverts its upgrade. This command's
// own upgrade begins afterward.
func (u *upgrade) takeOver() *v1.Pod {
	e := u.edit()
	e.record.Disruptive = e.record.Disruptive || u.record.State.canRollBack()
	e.record.Request = u.request.id(&u.record.Old)
	e.record.Failure = ""
	e.record.SkipReason = ""
	if u.record.State.isReverting() {
		return e.save(u.record.State)
	}
	return u.revert(e)
}
