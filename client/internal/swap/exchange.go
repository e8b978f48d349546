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

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
)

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
