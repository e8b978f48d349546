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
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/kubectl/pkg/util/podutils"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
)

// maxRejections limits the attempts of an update that has no alternative, such as a rollback. For
// example, Kubernetes 1.38 rejects the removal of a container until that container has a status.
const maxRejections = 30

// upgrade plans the steps for one pod. Its methods return the updated pod, or nil to wait.
type upgrade struct {
	*rollout
	*Progress
	// record is nil unless the pod is in the middle of an upgrade.
	record *record
}

// define returns the new container.
func (u *upgrade) define(name string, old *v1.Container) *v1.Container {
	c := copyAs(u.New, old)
	if u.Define != nil {
		u.Define(c)
	}
	return copyAs(name, c)
}

// requestID identifies the result of applying the request to the old container.
func (u *upgrade) requestID(old *v1.Container) string {
	return digest(u.Method, u.New, definition(u.define(u.New, old), u.Volumes))
}

// isForeign returns true if a different command has written the record.
func (u *upgrade) isForeign() bool {
	return !isNamed(u.record.Old.Name, u.Old) || u.record.Request != u.requestID(&u.record.Old)
}

func (u *upgrade) newRecord(old *v1.Container) record {
	r := record{Method: u.Method, Old: *old, PodReady: podutils.IsPodReady(u.Pod), Exempt: u.checked != nil && u.checked.isExempt}
	if u.Method == Restart {
		r.Old = v1.Container{Name: old.Name, Image: old.Image}
	}
	r.Request = u.requestID(&r.Old)
	for _, c := range slices.Concat(u.Pod.Spec.InitContainers, u.Pod.Spec.Containers) {
		// A container that expires is a task, which can exit at any time.
		if status := statusOf(u.Pod, c.Name); status.Ready && status.State.Running != nil && !slices.Contains(c.Env, dynamiccontainers.ExpiryMarker) {
			r.Ready = append(r.Ready, c.Name)
		}
	}
	return r
}

// needs returns true if replacing the old container takes a placeholder with the role.
func (u *upgrade) needs(role string, old *v1.Container) bool {
	switch {
	case slices.Contains(u.SkipPlaceholders, role):
		return false
	case role == hold:
		return u.Pod.Spec.RestartPolicy != v1.RestartPolicyAlways || restartPolicy(u.Pod, old) != v1.ContainerRestartPolicyAlways
	case role == pull:
		return u.Method != Overlap && u.define(u.New, old).Image != old.Image
	case role == drain:
		return u.Method != Overlap && u.sharesService(u.Pod)
	}
	return u.Method == Replace
}

// begin returns the first update.
func (u *upgrade) begin(old *v1.Container) *v1.Pod {
	e := u.edit()
	e.record = u.newRecord(old)
	e.record.Disruptive = u.isDisruptive()
	if u.interruptsService() {
		u.Message = "warning: the pod is the only endpoint of a Service, so requests fail until the new container is ready"
	}
	if u.needs(hold, old) {
		e.addPlaceholder(hold, old)
	}
	switch {
	case u.Method == Overlap:
		e.install(nil, true)
	case u.needs(pull, old):
		e.addPlaceholder(pull, old)
	default:
		return e.drain(old)
	}
	return e.save(preparing)
}

// drain takes the pod out of its Services, or else stops the old container at once.
func (e *update) drain(old *v1.Container) *v1.Pod {
	e.remove(findPlaceholder(e.pod, pull))
	if !e.needs(drain, old) {
		return e.stop(old)
	}
	e.addPlaceholder(drain, old)
	return e.save(draining)
}

// stop makes the kubelet stop the container. In a rollback, that is the new one, and can be nil.
func (e *update) stop(c *v1.Container) *v1.Pod {
	if c != nil {
		status := statusOf(e.pod, c.Name)
		e.record.Stopped, e.record.ContainerID, e.record.ImageID = c.Name, status.ContainerID, status.ImageID
	}
	switch {
	case e.record.Method == Replace && c != nil && !slices.Contains(e.SkipPlaceholders, stop):
		e.addPlaceholder(stop, c)
		stopper := findPlaceholder(e.save(stopping), stop)
		stopper.Env = append(stopper.Env, v1.EnvVar{Name: recordVariable, Value: e.pod.Annotations[recordAnnotation]})
		return e.pod
	case e.record.Method == Overlap && e.record.Failure == "":
		// The position matters, because kubectl exec and kubectl logs default to the first container.
		replacement := *e.record.current(e.pod)
		e.remove(&replacement)
		e.put(c, &replacement, e.record.Exempt)
	default:
		e.exchange(c)
	}
	return e.save(verifying)
}

// exchange replaces the container with the new one or, in a rollback, with the old one.
func (e *update) exchange(c *v1.Container) {
	switch {
	case e.record.Method != Restart:
		e.install(c, e.record.Exempt)
	case c != nil && e.record.Failure != "":
		find(e.pod, c.Name).Image = e.record.Old.Image
	case c != nil:
		find(e.pod, c.Name).Image = e.define(c.Name, c).Image
	}
}

// proceed returns the next update of a pod that has a record.
func (u *upgrade) proceed() *v1.Pod {
	if u.rejections >= maxRejections {
		u.State, u.Message = Failed, fmt.Sprintf("the upgrade is incomplete: %v; fix that, and run the command again", u.rejection)
		return nil
	}
	var updated *v1.Pod
	switch {
	case u.record.isEarly():
		updated = u.prepare()
	case u.record.Phase == stopping:
		updated = u.awaitStop()
	default:
		updated = u.verify()
	}
	if updated == nil && u.record.Expiry.Sub(u.now) < lease/2 {
		return u.edit().save(u.record.Phase)
	}
	return updated
}

// prepare handles the phases in which the old container still runs, and the upgrade can be
// withdrawn without harm.
func (u *upgrade) prepare() *v1.Pod {
	old, pending := find(u.Pod, u.record.Old.Name), dynamiccontainers.PendingUpdate(u.Pod)
	subject := findPlaceholder(u.Pod, pull)
	if u.record.Phase == draining {
		subject = findPlaceholder(u.Pod, drain)
	} else if u.record.Method == Overlap {
		subject = u.record.current(u.Pod)
	}
	timedOut := u.enter(string(u.record.Phase), u.DrainDelay)
	switch {
	case u.outcome != "":
		return u.withdraw(u.outcome, u.reason)
	case u.isForeign() || u.isHalted() || subject == nil:
		return u.withdraw(Waiting, "")
	case old == nil:
		return u.withdraw(Skipped, fmt.Sprintf("another client removed container %s", u.record.Old.Name))
	case u.rejection != nil:
		return u.withdraw(Skipped, u.rejection.Error())
	case pending != nil:
		return u.withdraw(Skipped, fmt.Sprintf("the kubelet cannot add container %s: %s%s", subject.Name, dynamiccontainers.Explain(u.Pod, subject.Name), u.deferralAdvice(old)))
	case !isObserved(u.Pod) && timedOut:
		return u.withdraw(Skipped, fmt.Sprintf("the kubelet of node %s did not respond within %v", u.Pod.Spec.NodeName, u.Timeout))
	case !isObserved(u.Pod):
		return nil
	}
	done, err := u.isPrepared(subject)
	switch {
	case err != nil:
		return u.withdraw(Failed, err.Error())
	case !done && timedOut:
		return u.withdraw(Failed, u.timeoutError().Error())
	case !done:
		return nil
	case u.blocker() != "":
		// Another pod has become unavailable meanwhile, and its upgrade may be the fix.
		return u.withdraw(Waiting, "")
	case u.record.Phase == draining:
		return u.edit().stop(old)
	}
	return u.edit().drain(old)
}

// isPrepared returns true if the container that the phase has added has done its job.
func (u *upgrade) isPrepared(subject *v1.Container) (bool, error) {
	status := statusOf(u.Pod, subject.Name)
	switch variable(subject, roleVariable) {
	case drain:
		u.Message = "taking the pod out of its Services"
		return u.hasHeld(!podutils.IsPodReady(u.Pod) && !u.isListed(u.Pod, true), u.DrainDelay), nil
	case pull:
		u.Message = "pulling image " + subject.Image
		// The kubelet pulls an image before it prepares the container.
		reason := ptr.Deref(status.State.Waiting, v1.ContainerStateWaiting{}).Reason
		if status.ContainerID != "" || reason == "CreateContainerConfigError" || reason == "CreateContainerError" {
			return true, nil
		}
		if _, err := dynamiccontainers.Started(u.Pod, subject.Name); err != nil {
			return false, fmt.Errorf("cannot pull image %s: %s", subject.Image, dynamiccontainers.Explain(u.Pod, subject.Name))
		}
		return false, nil
	}
	u.Message = fmt.Sprintf("waiting for container %s to be ready", subject.Name)
	// A container without a readiness probe is ready even if it is about to crash.
	ready, err := dynamiccontainers.Ready(u.Pod, subject.Name)
	return u.hasHeld(ready, minReady), err
}

// withdraw returns the pod as it was before the upgrade.
func (u *upgrade) withdraw(outcome State, reason string) *v1.Pod {
	u.outcome, u.reason = outcome, reason
	e := u.edit()
	if old := find(u.Pod, u.record.Old.Name); old != nil {
		u.note = fmt.Sprintf("; container %s keeps running", old.Name)
		if u.record.Method == Overlap {
			e.remove(u.record.current(u.Pod))
		}
	}
	return e.clear()
}

// awaitStop starts the next container after the previous one has released its ports and files.
func (u *upgrade) awaitStop() *v1.Pod {
	u.Message = fmt.Sprintf("waiting for container %s to terminate", u.record.Stopped)
	timedOut := u.enter(string(stopping), gracePeriod(u.Pod))
	stopped, _ := dynamiccontainers.Removed(u.Pod, u.record.Stopped)
	e := u.edit()
	switch {
	case !timedOut && (!stopped || !isObserved(u.Pod)):
		return nil
	case u.record.Failure != "":
	case u.isForeign():
		e.record.Failure = "another command took over"
	case u.rejection != nil:
		e.record.Failure = u.rejection.Error()
	case !stopped:
		e.record.Failure = u.timeoutError().Error()
	}
	e.install(findPlaceholder(u.Pod, stop), u.record.Exempt)
	return e.save(verifying)
}

// verify completes the upgrade or the rollback if the pod is healthy, and otherwise rolls back.
func (u *upgrade) verify() *v1.Pod {
	// Without a placeholder, the record could be a copy from a completed upgrade.
	if u.isForeign() && findFunc(u.Pod, func(c v1.Container) bool { return isPlaceholder(c) && u.record.hasAdded(c) }) == nil && u.record.Failure == "" {
		return u.edit().clear()
	}
	current := u.record.current(u.Pod)
	healthy, err := false, errors.New("another client removed the container")
	if u.outcome == Failed && u.record.Failure == "" {
		// The update that begins the rollback has not succeeded yet.
		err = errors.New(u.reason)
	} else if current != nil {
		healthy, err = u.isHealthy(current)
	}
	switch {
	case !healthy && err == nil:
		return nil
	case u.isForeign() && (healthy || u.record.Failure != ""):
		u.outcome = Waiting
	case u.record.Failure != "" && err != nil:
		u.note = fmt.Sprintf("; the old container was restored, but the pod is not healthy: %v", err)
	case u.record.Failure != "":
		u.note = fmt.Sprintf("; rolled back to container %s with image %s", current.Name, current.Image)
	case err != nil:
		e := u.edit()
		e.record.Failure, u.Message = err.Error(), "rolling back: "+err.Error()
		if !u.isForeign() {
			u.outcome, u.reason = Failed, err.Error()
		}
		return e.stop(current)
	case !u.hasRequestedImage(current):
		// Someone has changed the image meanwhile.
		u.outcome = Waiting
	default:
		u.outcome, u.reason, u.upgraded = Upgraded, u.describe(u.record.Old.Name, current), current.Name
	}
	return u.edit().clear()
}

func (u *upgrade) hasRequestedImage(c *v1.Container) bool {
	_, admitted := u.admitted()
	return c.Image == u.define(u.New, &u.record.Old).Image || admitted != nil && c.Image == admitted.Image
}

// describe says what the upgrade does to the pod.
func (u *upgrade) describe(oldName string, replacement *v1.Container) string {
	if u.Method == Restart {
		return fmt.Sprintf("container %s restarted with image %s", oldName, replacement.Image)
	}
	return fmt.Sprintf("container %s replaced by %s", oldName, replacement.Name)
}

// enter starts the timers if the stage is new. It returns true if the stage has lasted longer than
// the timeout plus the time that it is expected to take.
func (u *upgrade) enter(stage string, expected time.Duration) bool {
	if u.record != nil {
		stage += u.record.Failure
	}
	if stage != u.stage {
		u.stage, u.since, u.readySince, u.stableSince = stage, u.now, time.Time{}, time.Time{}
	}
	return u.Timeout > 0 && u.now.Sub(u.since) > u.Timeout+expected
}

// hasHeld returns true if the condition has been true for the duration.
func (u *upgrade) hasHeld(condition bool, duration time.Duration) bool {
	if !condition {
		u.stableSince = time.Time{}
	} else if u.stableSince.IsZero() {
		u.stableSince = u.now
	}
	return condition && u.now.Sub(u.stableSince) >= duration
}

func (u *upgrade) timeoutError() error {
	return fmt.Errorf("timed out after %v while %s", u.Timeout, u.Message)
}

// isObserved returns true if the pod's status describes its current spec.
func isObserved(pod *v1.Pod) bool {
	return pod.Status.ObservedGeneration >= pod.Generation
}

func restartPolicy(pod *v1.Pod, c *v1.Container) v1.ContainerRestartPolicy {
	return ptr.Deref(c.RestartPolicy, v1.ContainerRestartPolicy(pod.Spec.RestartPolicy))
}
