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
	"cmp"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/kubectl/pkg/util/podutils"

	"dynamic-containers/client/dynamiccontainers"
)

// assess updates the state of the pod.
func (u *upgrade) assess() {
	if result := u.result; result != nil && result.step.pod.UID == u.Pod.UID {
		u.assessed = ""
		if result.step.checks != nil {
			u.checked = result
		} else if u.rejection = result.err; result.err == nil {
			u.rejections = 0
		} else if u.rejections++; u.State == Waiting {
			u.outcome, u.State, u.Message = Skipped, Skipped, result.err.Error()
		}
	}
	isDone := u.State == Upgraded || u.State == Unchanged
	switch {
	case u.State == Failed || u.State == Skipped && u.outcome == Skipped:
	case u.Pod.DeletionTimestamp != nil:
		if !isDone {
			u.State, u.Message = Skipped, "the pod is being deleted"
		}
	case isDone:
		if name := u.unhealthy(u.upgraded); name != "" && !u.DryRun {
			u.State, u.Message = Failed, fmt.Sprintf("%v after the upgrade; the pod was not rolled back", notReadyError(u.Pod, name))
		}
	case u.record != nil && u.outcome != "" && u.outcome != Waiting && u.isForeign():
		// The next command has begun before the pod was Ready again.
		u.State, u.Message = u.outcome, u.reason+u.note
	case u.record != nil:
		u.resume()
	case u.State == Upgrading:
		u.settle()
	case u.assessed != u.Pod.ResourceVersion:
		u.assessIdle()
	}
}

// resume takes charge of the pod's record, unless a different command still does.
func (u *upgrade) resume() {
	u.target, u.assessed, u.wasReady = nil, "", u.record.PodReady
	switch isForeign := u.isForeign(); {
	case u.DryRun:
		u.State, u.Message = Waiting, fmt.Sprintf("the upgrade of container %s is completed or rolled back first", u.record.Old.Name)
	case u.State != Upgrading && isForeign && (u.now.Before(u.record.Expiry) || u.isHalted()):
		u.State, u.Message = Waiting, fmt.Sprintf("waiting for another command that upgrades container %s", u.record.Old.Name)
	default:
		u.State = Upgrading
		if u.record.Failure != "" && !isForeign {
			u.outcome, u.reason = Failed, u.record.Failure
		}
	}
}

// settle waits until a pod whose record is gone is back in service.
func (u *upgrade) settle() {
	if u.outcome == "" || u.outcome == Waiting {
		*u.Progress = Progress{Pod: u.Pod}
		u.assessIdle()
		return
	}
	u.Message = "waiting for the pod to be Ready"
	timedOut := u.enter("settling", 0)
	isBack := !u.wasReady || isObserved(u.Pod) && podutils.IsPodReady(u.Pod) && !u.isListed(u.Pod, false)
	switch {
	case u.outcome == Upgraded && u.unhealthy(u.upgraded) != "":
		u.State = Upgraded
		u.assess()
	case u.outcome == Upgraded && !isBack && timedOut:
		u.State, u.Message = Failed, u.timeoutError().Error()
	case isBack || timedOut:
		u.State, u.Message = u.outcome, u.reason+u.note
	}
}

// assessIdle decides what to do with a pod whose upgrade has not begun.
func (u *upgrade) assessIdle() {
	u.State, u.Message, u.target, u.assessed = Skipped, "", nil, u.Pod.ResourceVersion
	old, existing := find(u.Pod, u.Old), find(u.Pod, u.New)
	if u.Method != Restart && old != nil && old == existing {
		// One name is an alias of the other.
		if old.Name == u.Old {
			existing = nil
		} else {
			old = nil
		}
	}
	var err error
	switch pending := dynamiccontainers.PendingUpdate(u.Pod); {
	case u.Pod.Status.Phase != v1.PodRunning:
		err = fmt.Errorf("the pod is %s", cmp.Or(u.Pod.Status.Phase, v1.PodPending))
	case old == nil && existing == nil:
		err = u.noContainerError("")
	case old != nil && existing != nil && old != existing:
		err = fmt.Errorf("the pod already has a container %s; use another name", existing.Name)
	case existing != nil && u.isRequested(existing):
		u.confirm(existing)
		return
	case old == nil && (u.checked != nil || u.Define == nil):
		err = u.noContainerError(fmt.Sprintf(", and container %s is not the requested one", existing.Name))
	case old == nil:
		// A dry run shows whether the difference is only due to defaults and admission.
	case pending != nil:
		err = fmt.Errorf("the pod has a pending update: %s: %s", pending.Reason, pending.Message)
	default:
		err = cmp.Or(u.applicability(old), u.checkError())
	}
	if err != nil {
		u.Message = err.Error()
		return
	}
	u.State, u.target = Waiting, cmp.Or(old, existing)
}

func (u *upgrade) noContainerError(detail string) error {
	var names []string
	for _, c := range slices.Concat(u.Pod.Spec.InitContainers, u.Pod.Spec.Containers) {
		names = append(names, c.Name)
	}
	return fmt.Errorf("the pod has no container %q%s; valid names: %s", u.Old, detail, strings.Join(names, ", "))
}

// isRequested returns true if the container has the requested definition.
func (u *upgrade) isRequested(c *v1.Container) bool {
	if u.Define == nil {
		// Any container would match, so the names could be reversed or mistyped.
		replaced, _, _ := strings.Cut(variable(c, markerVariable), ":")
		return isNamed(replaced, u.Old)
	}
	actual := definition(c, u.Pod.Spec.Volumes)
	if admitted, replacement := u.admitted(); replacement != nil && definition(replacement, admitted.Spec.Volumes) == actual {
		return true
	}
	return definition(u.define(c.Name, c), slices.Concat(u.Pod.Spec.Volumes, u.Volumes)) == actual
}

// confirm waits until a container that the pod already had has been ready for long enough. An
// earlier run may have stopped because of that container.
func (u *upgrade) confirm(c *v1.Container) {
	status := statusOf(u.Pod, c.Name)
	running := status.State.Running
	u.assessed = ""
	switch {
	case u.DryRun || status.Ready && running != nil && isObserved(u.Pod) && u.now.Sub(running.StartedAt.Time) >= u.verificationTime(c.Name):
		u.State, u.Message = Unchanged, fmt.Sprintf("container %s unchanged", c.Name)
		u.upgraded, u.attempts = c.Name, attempts(u.Pod, []string{c.Name})
	case running == nil && dynamiccontainers.LastExit(&status) != nil && isObserved(u.Pod):
		u.State, u.Message = Failed, fmt.Sprintf("the pod already has the new version, but %v", notReadyError(u.Pod, c.Name))
	default:
		u.State, u.Message = Waiting, fmt.Sprintf("waiting for container %s, which the pod already has, to stay ready", c.Name)
	}
}

// preview describes the upgrade of a waiting pod, for a dry run.
func (u *upgrade) preview() {
	u.State = Upgraded
	admitted, replacement := u.admitted()
	if u.target == nil || replacement == nil {
		return
	}
	var steps []string
	add := func(condition bool, step string) {
		if condition {
			steps = append(steps, step)
		}
	}
	add(u.blocker() != "", "wait, because "+u.blocker())
	add(u.needs(pull, u.target), "pull the image")
	add(u.needs(drain, u.target), "drain")
	add(u.interruptsService(), "interrupt a Service that has no other endpoint")
	add(u.Method == Restart, "change the image")
	add(u.Method == Overlap, "start "+replacement.Name)
	add(u.Method != Restart, "stop "+u.target.Name)
	add(u.Method == Replace, "start "+replacement.Name)
	add(true, "verify")
	add(u.needs(drain, u.target), "undrain")
	u.Message = fmt.Sprintf("%s (%s: %s)", u.describe(u.target.Name, replacement), u.Method, strings.Join(steps, "; "))
	u.Preview = admitted.DeepCopy()
	delete(u.Preview.Annotations, recordAnnotation)
}
