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
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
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

// newRecord returns the record for an upgrade of the old container.
func (u *upgrade) newRecord(old *v1.Container) record {
	status := statusOf(u.pod, old.Name)
	r := record{
		Method:          u.request.Method,
		Old:             *old,
		Exempt:          u.progress.checked != nil && u.progress.checked.isExempt,
		OldDigest:       rollbackDigest(old, &status),
		CopiesResources: u.progress.copiesResources,
	}
	if r.Method == Restart {
		r.Old = v1.Container{Name: old.Name, Image: old.Image}
		r.NewImage = u.newImage(old)
	}
	r.Request = u.request.id(&r.Old)
	return r
}

// begin returns the first update.
func (u *upgrade) begin(old *v1.Container) *v1.Pod {
	e := u.edit()
	e.record = u.newRecord(old)
	e.record.Disruptive = u.isDisruptive()
	e.noteHealth(old)
	if u.needs(hold, old) {
		e.addPlaceholder(hold, old)
	}
	switch {
	case u.request.Method == Overlap:
		e.installNew(nil, true)
	case u.needs(pull, old):
		e.addPlaceholder(pull, old)
	default:
		return u.drainOld(e, old)
	}
	return e.save(Preparing)
}

// drainOld takes the pod out of its Services, or else stops the old container at once.
func (u *upgrade) drainOld(e *update, old *v1.Container) *v1.Pod {
	e.noteHealth(old)
	if puller := findPlaceholder(u.pod, pull); puller != nil {
		e.record.NextImageID = statusOf(u.pod, puller.Name).ImageID
		e.remove(puller)
	}
	if !u.needs(drain, old) {
		return u.stopOld(e, old)
	}
	e.addPlaceholder(drain, old)
	return e.save(Draining)
}

// stopOld makes the kubelet stop the old container.
func (u *upgrade) stopOld(e *update, old *v1.Container) *v1.Pod {
	e.noteHealth(old)
	e.noteStop(old)
	switch {
	case u.needs(stop, old):
		return e.holdResources(old, Stopping)
	case e.record.Method == Overlap:
		// The position matters, because kubectl exec and kubectl logs default to the first container.
		replacement := *e.record.current(e.pod)
		e.remove(&replacement)
		e.put(old, &replacement, e.record.Exempt)
	default:
		e.exchangeForNew(old)
	}
	return e.save(Stopping)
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
	case hasCompleted(u.pod, current) && u.hasWorkEnded():
		return u.edit().clear()
	case u.isFinishedTask(current):
		return u.finish(current)
	}
	if name := firstRestarted(u.pod, r.Attempts); name != "" {
		return u.fail(notReadyError(u.pod, name))
	}
	return nil
}

// prepare handles the states in which the old container still runs, so that the upgrade can be
// withdrawn without harm.
func (u *upgrade) prepare() *v1.Pod {
	p, old, subject := u.progress, find(u.pod, u.record.Old.Name), u.subject()
	switch {
	case u.rollout.isHalted() || subject == nil:
		return u.withdraw(u.edit())
	case old == nil:
		return u.skip(fmt.Sprintf("another client removed container %s", u.record.Old.Name))
	case hasCompleted(u.pod, old):
		return u.skip(completedError(old).Error())
	case p.rejection != nil:
		return u.skip(p.rejection.Error())
	case dynamiccontainers.PendingUpdate(u.pod) != nil:
		return u.skip(fmt.Sprintf("the kubelet cannot add container %s: %s%s", subject.Name, dynamiccontainers.Explain(u.pod, subject.Name), u.deferralAdvice(old)))
	case !isObserved(u.pod) && u.hasTimedOut(0):
		return u.skip(fmt.Sprintf("the kubelet of node %s did not respond within %v", u.pod.Spec.NodeName, u.request.Timeout))
	case !isObserved(u.pod):
		return nil
	}

	var reached bool
	var duration time.Duration
	var err error
	switch {
	case p.State == Draining:
		p.Message = u.drainMessage()
		reached, duration = u.isDrained(), u.request.DrainDelay
	case u.record.Method == Overlap:
		p.Message = fmt.Sprintf("waiting for container %s to be ready", subject.Name)
		reached, err = dynamiccontainers.Ready(u.pod, subject.Name)
		err = u.tolerateConfigError(subject.Name, err)
		duration = overlapTime(subject)
	default:
		p.Message = "pulling image " + subject.Image
		reached, err = hasPulled(u.pod, subject)
	}
	p.goal.observe(reached, u.now)
	switch {
	case err != nil:
		return u.fail(err)
	case !reached && u.hasTimedOut(0):
		return u.fail(u.timeoutError())
	case !p.goal.hasReached(duration, u.now):
		return nil
	case u.blocker() != "":
		// Another pod has become unavailable meanwhile, and its upgrade may be the fix.
		return u.withdraw(u.edit())
	case p.State == Draining:
		return u.stopOld(u.edit(), old)
	}
	return u.drainOld(u.edit(), old)
}

// subject returns the container that was added for the state Preparing or Draining, or nil.
func (u *upgrade) subject() *v1.Container {
	switch {
	case u.record.State == Draining:
		return findPlaceholder(u.pod, drain)
	case u.record.Method == Overlap:
		return u.record.current(u.pod)
	}
	return findPlaceholder(u.pod, pull)
}

// hasPulled returns true if the node has the placeholder's image, and an error if the pull failed.
func hasPulled(pod *v1.Pod, puller *v1.Container) (bool, error) {
	status := statusOf(pod, puller.Name)
	// The kubelet pulls an image before it prepares the container.
	if status.ContainerID != "" || dynamiccontainers.HasConfigError(&status) || startFailureReason(&status) == "CreateContainerError" {
		return true, nil
	}
	if _, err := dynamiccontainers.Started(pod, puller.Name); err != nil {
		return false, fmt.Errorf("cannot pull image %s: %s", puller.Image, dynamiccontainers.Explain(pod, puller.Name))
	}
	return false, nil
}

// awaitOldStop waits until the old container has released its ports and files. Until then, it could
// also answer the probes of the new container.
func (u *upgrade) awaitOldStop() *v1.Pod {
	p, stopper, current := u.progress, findPlaceholder(u.pod, stop), u.record.current(u.pod)
	p.Message = fmt.Sprintf("waiting for container %s to terminate", u.record.Stopped)
	switch {
	case stopper == nil && current == nil:
		return u.fail(errRemoved)
	case u.record.Method == Overlap && !statusOf(u.pod, current.Name).Ready:
		return u.fail(notReadyError(u.pod, current.Name))
	case stopper != nil && p.rejection != nil:
		return u.fail(p.rejection)
	case !u.hasStopped() && u.hasTimedOut(gracePeriod(u.pod)):
		return u.fail(u.timeoutError())
	case !u.hasStopped():
		return nil
	}
	e := u.edit()
	if stopper != nil {
		e.installNew(stopper, e.record.Exempt)
	}
	return e.save(Starting)
}

var errRemoved = errors.New("another client removed the new container")

// hasStopped returns true if the attempt that was stopped last has terminated.
func (u *upgrade) hasStopped() bool {
	r := u.record
	if !isObserved(u.pod) {
		return false
	}
	if r.Method != Restart {
		removed, _ := dynamiccontainers.Removed(u.pod, r.Stopped)
		return removed
	}
	status := statusOf(u.pod, r.Stopped)
	if status.State.Running == nil {
		return true
	}
	// The container can restart on its own before the kubelet sees the next image.
	imageChanges := r.NextImageID != "" && r.NextImageID != r.ImageID
	if imageChanges && status.ImageID == r.ImageID {
		return false
	}
	return status.ContainerID != r.ContainerID
}

// awaitStart waits until the new container is ready.
func (u *upgrade) awaitStart() *v1.Pod {
	current := u.record.current(u.pod)
	if current == nil {
		return u.fail(errRemoved)
	}
	u.progress.Message = fmt.Sprintf("waiting for container %s to be ready", current.Name)
	status := statusOf(u.pod, current.Name)
	if !status.Ready {
		if err := u.startError(current, &status); err != nil {
			return u.fail(err)
		}
		return nil
	}
	e := u.edit()
	e.record.Attempts = map[string]string{current.Name: status.ContainerID}
	maps.Copy(e.record.Attempts, u.record.Attempts)
	if findPlaceholder(u.pod, drain) == nil {
		return e.save(Verifying)
	}
	return e.save(Probing)
}

// probe ends the drain after the readiness probes have had the time to fail (U3).
func (u *upgrade) probe() *v1.Pod {
	current, drainer := u.record.current(u.pod), findPlaceholder(u.pod, drain)
	if err := u.healthError(current); err != nil {
		return u.fail(err)
	}
	if drainer == nil {
		return u.edit().save(Verifying)
	}
	duration := readinessTime(u.pod, current.Name, u.watched())
	u.watchHealth(true, fmt.Sprintf("verifying for %v that the pod stays healthy, while it is drained", duration))
	if !u.progress.goal.hasReached(duration, u.now) {
		return nil
	}
	e := u.edit()
	e.record.Probed = true
	e.remove(drainer)
	return e.save(Verifying)
}

// verify completes the upgrade after the pod has stayed healthy under traffic (U3).
func (u *upgrade) verify() *v1.Pod {
	p, current := u.progress, u.record.current(u.pod)
	if err := u.healthError(current); err != nil {
		return u.fail(err)
	}
	duration := u.servingTime(u.pod, current.Name, u.watched())
	if !u.record.Probed {
		duration = max(duration, readinessTime(u.pod, current.Name, u.watched()))
	}
	isBack := u.isBackInService()
	u.watchHealth(isBack, fmt.Sprintf("verifying for %v that the pod stays healthy", duration))
	if !isBack && u.hasTimedOut(duration) {
		return u.fail(u.timeoutError())
	}
	if !p.goal.hasReached(duration, u.now) {
		return nil
	}
	return u.finish(current)
}

// finish returns the last update of a successful upgrade.
func (u *upgrade) finish(current *v1.Container) *v1.Pod {
	u.progress.upgraded = current.Name
	u.progress.attempts = u.record.Attempts
	return u.edit().clear()
}

// isObserved returns true if the pod's status describes its current spec.
func isObserved(pod *v1.Pod) bool {
	return pod.Status.ObservedGeneration >= pod.Generation
}

func restartPolicy(pod *v1.Pod, c *v1.Container) v1.ContainerRestartPolicy {
	return ptr.Deref(c.RestartPolicy, v1.ContainerRestartPolicy(pod.Spec.RestartPolicy))
}
