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
	"maps"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/kubectl/pkg/util/podutils"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
)

// assess updates the state from what the pod shows.
func (u *upgrade) assess() {
	u.noteResult()
	switch p := u.progress; {
	case p.State == Failed:
	case p.State == Upgraded || p.State == Unchanged:
		u.assessDone()
	case u.pod.DeletionTimestamp != nil:
		u.enter(Skipped, "the pod is being deleted")
	case p.skipReason != "":
		u.enter(Skipped, p.skipReason)
	case u.ownsRecord() && !u.request.DryRun:
		u.resume()
	case p.State.InProgress():
		u.conclude()
	case u.record != nil:
		u.assessRecord()
	case p.assessed != u.pod.ResourceVersion:
		u.assessIdle()
	}
	if p := u.progress; p.State == Waiting && p.Message == "" {
		p.Message = p.throttling
	}
}

// noteResult stores the result of the previous step, if that step was for this pod.
func (u *upgrade) noteResult() {
	result, p := u.rollout.observed.result, u.progress
	if result == nil || result.step.pod.UID != u.pod.UID {
		return
	}
	p.assessed = ""
	if u.noteThrottling(result) {
		return
	}
	if result.step.checks != nil {
		u.noteChecks(result)
		return
	}
	p.rejection = result.err
	if result.err == nil {
		p.rejections = 0
		return
	}
	p.rejections++
	if p.State == Waiting {
		p.skipReason = result.err.Error()
	}
}

// assessDone watches a pod that is done, so that a late failure stops the rollout.
func (u *upgrade) assessDone() {
	if u.request.DryRun || u.pod.DeletionTimestamp != nil {
		return
	}
	p := u.progress
	name := cmp.Or(firstRestarted(u.pod, p.attempts), firstUnready(u.pod, p.attempts))
	if find(u.pod, p.upgraded) == nil {
		name = p.upgraded
	}
	if name != "" {
		u.enter(Failed, fmt.Sprintf("%v after the upgrade; the pod was not rolled back", notReadyError(u.pod, name)))
	}
}

// ownsRecord returns true if the pod has a record of this command, from this or an earlier run.
func (u *upgrade) ownsRecord() bool {
	return u.record != nil && u.record.Request == u.request.id(&u.record.Old)
}

// resume takes the state from the pod's record.
func (u *upgrade) resume() {
	p := u.progress
	p.lastRecord = u.record
	p.target = nil
	p.failure = cmp.Or(p.failure, u.record.Failure)
	if p.State != u.record.State {
		u.enter(u.record.State, "")
	}
}

// conclude ends an upgrade in progress, because the pod no longer has its record.
func (u *upgrade) conclude() {
	p, last := u.progress, u.progress.lastRecord
	switch {
	case p.State == Returning && last.Failure != "":
		message := last.Failure
		if last.PodReady && !podutils.IsPodReady(u.pod) {
			message += "; the pod is not Ready"
		}
		u.enter(Failed, message)
	case p.failure != "":
		u.enter(Failed, p.failure+"; another client interrupted the rollback")
	case p.State == Returning && last.SkipReason != "":
		p.skipReason = last.SkipReason
		u.enter(Skipped, p.skipReason)
	case p.State.canRollBack() && p.upgraded != "":
		image := ptr.Deref(find(u.pod, p.upgraded), v1.Container{}).Image
		u.enter(Upgraded, u.describe(last.Old.Name, p.upgraded, image))
		u.assessDone()
	default:
		*p = Progress{Pod: u.pod}
		u.assess()
	}
}

// assessRecord handles the record of another command and, in a dry run, that of this command.
func (u *upgrade) assessRecord() {
	u.progress.target = nil
	u.progress.assessed = ""
	name := u.record.Old.Name
	switch {
	case u.ownsRecord():
		u.enter(Waiting, fmt.Sprintf("the upgrade of container %s is resumed", name))
	case u.record.isLive(u.now):
		u.enter(Waiting, "")
		u.rollout.halt(fmt.Errorf("another command is upgrading container %s in pod %s; if that command was killed, run it again, or retry in %v to roll its upgrade back",
			name, u.pod.Name, u.record.Expiry.Sub(u.now).Truncate(time.Second)+time.Second))
	case u.record.State.canRollBack() && u.isFinishedTask(u.record.current(u.pod)):
		u.enter(Waiting, fmt.Sprintf("an interrupted upgrade of container %s is first completed; the checks follow afterward", name))
	default:
		u.enter(Waiting, fmt.Sprintf("an interrupted upgrade of container %s is first rolled back to image %s; the checks follow afterward", name, u.record.restoredImage()))
	}
}

// assessIdle decides what to do with a pod whose upgrade has not begun.
func (u *upgrade) assessIdle() {
	p := u.progress
	p.target = nil
	p.assessed = u.pod.ResourceVersion
	old, existing := u.findOldAndNew()
	if err := u.selectionError(old, existing); err != nil {
		u.enter(Skipped, err.Error())
		return
	}
	if existing != nil && u.isRequested(existing) {
		u.confirm(existing)
		return
	}
	if err := u.upgradeError(old, existing); err != nil {
		u.enter(Skipped, err.Error())
		return
	}
	u.enter(Waiting, "")
	p.target = cmp.Or(old, existing)
}

// findOldAndNew returns the pod's containers with the old and the new name. Either can be nil.
func (u *upgrade) findOldAndNew() (old, existing *v1.Container) {
	old, existing = find(u.pod, u.request.Old), find(u.pod, u.request.New)
	if u.request.Method == Restart || old == nil || old != existing {
		return old, existing
	}
	// One name is an alias of the other.
	if old.Name == u.request.Old {
		return old, nil
	}
	return nil, existing
}

// selectionError returns an error if the request does not apply to the pod.
func (u *upgrade) selectionError(old, existing *v1.Container) error {
	switch {
	case u.pod.Status.Phase != v1.PodRunning && !u.mayFixPendingPod(old):
		return fmt.Errorf("the pod is %s", cmp.Or(u.pod.Status.Phase, v1.PodPending))
	case old == nil && existing == nil:
		return u.noContainerError("")
	case old != nil && existing != nil && old != existing:
		return fmt.Errorf("the pod already has a container %s; use another name", existing.Name)
	}
	return nil
}

// mayFixPendingPod returns true if the old container keeps the pod Pending, for example because its
// image is gone. Until a pod is Running, only the images of its containers can change. That update
// uses the main resource, and has no pull placeholder. The dry runs then cannot check admission,
// and a failed pull can show only after the timeout.
func (u *upgrade) mayFixPendingPod(old *v1.Container) bool {
	if u.request.Method != Restart || old == nil || u.pod.Status.Phase != v1.PodPending {
		return false
	}
	status := statusOf(u.pod, old.Name)
	return startFailureReason(&status) != "" || dynamiccontainers.LastExit(&status) != nil
}

// upgradeError returns an error if the pod's container differs from the request, but cannot be
// upgraded.
func (u *upgrade) upgradeError(old, existing *v1.Container) error {
	if old == nil {
		// A dry run shows whether the difference is only due to defaults and admission.
		if u.progress.checked == nil && u.request.Define != nil {
			return nil
		}
		return u.noContainerError(fmt.Sprintf(", and container %s is not the requested one", existing.Name))
	}
	// applicability has its own error for an init container.
	if hasSucceeded(u.pod, old) && dynamiccontainers.FindContainer(u.pod.Spec.InitContainers, old.Name) == nil {
		return completedError(old)
	}
	if pending := dynamiccontainers.PendingUpdate(u.pod); pending != nil {
		return fmt.Errorf("the pod has a pending update: %s: %s", pending.Reason, pending.Message)
	}
	return cmp.Or(u.applicability(old), u.sharedStorageError(old), u.checkError())
}

func (u *upgrade) noContainerError(detail string) error {
	var names []string
	for _, c := range slices.Concat(u.pod.Spec.InitContainers, u.pod.Spec.Containers) {
		names = append(names, c.Name)
	}
	return fmt.Errorf("the pod has no container %q%s; valid names: %s", u.request.Old, detail, strings.Join(names, ", "))
}

// isRequested returns true if the container has the requested definition.
func (u *upgrade) isRequested(c *v1.Container) bool {
	request := u.request
	if request.Define == nil {
		// Any container would match, so the names could be reversed or mistyped.
		replaced, _, _ := strings.Cut(variable(c, markerVariable), ":")
		return isNamed(replaced, request.Old)
	}
	if request.Method == Restart && c.Image == u.newImage(c) {
		return true
	}
	actual := definition(c, u.pod.Spec.Volumes)
	if admitted, replacement := u.admitted(); replacement != nil && definition(replacement, admitted.Spec.Volumes) == actual {
		return true
	}
	return definition(request.define(c.Name, c), slices.Concat(u.pod.Spec.Volumes, request.Volumes)) == actual
}

// confirm waits until a container that the pod already had has been ready for long enough. An
// earlier run may have stopped because of that container.
func (u *upgrade) confirm(c *v1.Container) {
	p, status := u.progress, statusOf(u.pod, c.Name)
	// The result depends on the time.
	p.assessed = ""
	switch {
	case u.request.DryRun || u.hasProvenItself(&status) || u.isFinishedTask(c):
		u.enter(Unchanged, fmt.Sprintf("container %s unchanged", c.Name))
		p.upgraded = c.Name
		p.attempts = map[string]string{c.Name: status.ContainerID}
	case isObserved(u.pod) && status.State.Running == nil && dynamiccontainers.LastExit(&status) != nil:
		u.enter(Failed, fmt.Sprintf("the pod already has the new version, but %v", notReadyError(u.pod, c.Name)))
	default:
		u.enter(Waiting, fmt.Sprintf("waiting for container %s, which the pod already has, to stay ready", c.Name))
	}
}

func (u *upgrade) hasProvenItself(status *v1.ContainerStatus) bool {
	running := status.State.Running
	if !isObserved(u.pod) || !status.Ready || running == nil {
		return false
	}
	return u.now.Sub(running.StartedAt.Time) >= u.verificationTime(status.Name)
}

// preview describes the upgrade of a waiting pod, for a dry run.
func (u *upgrade) preview() {
	p, method := u.progress, u.request.Method
	p.State = Upgraded
	admitted, replacement := u.admitted()
	if p.target == nil || replacement == nil {
		return
	}
	p.Preview = admitted.DeepCopy()
	delete(p.Preview.Annotations, recordAnnotation)
	if method == Restart {
		replacement = find(p.Preview, replacement.Name)
		replacement.Image = u.newImage(p.target)
	}

	var steps []string
	add := func(condition bool, step string) {
		if condition {
			steps = append(steps, step)
		}
	}
	others := slices.Collect(maps.Keys(readyAttempts(u.pod, p.target.Name)))
	probing := readinessTime(admitted, replacement.Name, others)
	serving := u.servingTime(admitted, replacement.Name, others)
	drains := u.needs(drain, p.target)
	add(u.blocker() != "", "wait, because "+u.blocker())
	add(u.needs(pull, p.target), "pull the image")
	add(drains, "drain")
	add(method == Restart, "change the image")
	add(method == Overlap, "start "+replacement.Name)
	add(method != Restart, "stop "+p.target.Name)
	add(method == Replace, "start "+replacement.Name)
	add(drains, fmt.Sprintf("verify for %v; undrain; verify for %v under traffic", probing, serving))
	add(!drains, fmt.Sprintf("verify for %v", max(probing, serving)))
	p.Message = fmt.Sprintf("%s (%s: %s)", u.describe(p.target.Name, replacement.Name, replacement.Image), method, strings.Join(steps, "; "))
}

// describe says what the upgrade does to the pod.
func (u *upgrade) describe(oldName, newName, image string) string {
	if u.request.Method == Restart {
		return fmt.Sprintf("container %s restarted with image %s", oldName, image)
	}
	return fmt.Sprintf("container %s replaced by %s", oldName, newName)
}
