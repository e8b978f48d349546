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
	"time"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/imagedigest"
)

// newRecord returns the record for an upgrade of the old container.
func (u *upgrade) newRecord(old *v1.Container) record {
	status := statusOf(u.pod, old.Name)
	r := record{
		Method:          u.request.Method,
		Old:             *old,
		Exempt:          u.progress.checked != nil && u.progress.checked.isExempt,
		OldDigest:       imagedigest.ToPin(old, &status),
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

// prepare handles the states in which the old container still runs, so that the upgrade can be
// withdrawn without harm.
func (u *upgrade) prepare() *v1.Pod {
	p, old, subject := u.progress, find(u.pod, u.record.Old.Name), u.subject()
	switch {
	case u.rollout.isHalted() || subject == nil:
		return u.withdraw(u.edit())
	case old == nil:
		return u.skip(fmt.Sprintf("another client removed container %s", u.record.Old.Name))
	case hasSucceeded(u.pod, old):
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
