//go:build linux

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

package dynamicsim

import (
	"fmt"
	"os"
	"slices"

	v1 "k8s.io/api/core/v1"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// G5: the status is true.

const (
	runningButDeleted = "G5/RunningButDeleted"
	// A pod is Pending while its init containers run again.
	pendingWhileReinitializing exemption = "pending-while-reinitializing"
)

// violatedUpstream are the rules that Kubernetes 1.37 itself violates; see testdata/exemptions.
// G1 requires the same behavior, so they apply only to dynamic pods.
var violatedUpstream = []string{"G5/ContainerCgroupMismatch", "G5/PodCgroupMismatch"}

// checkStatus checks a status that the API server has just stored.
func (k *checker) checkStatus(p *podHistory, old *v1.Pod) {
	for _, s := range p.specs {
		for _, a := range s.attempts {
			k.checkContainerStatus(p, a)
		}
	}
	if p.pod.Status.ObservedGeneration < old.Status.ObservedGeneration {
		k.report(p.name, "G5/ObservedGenerationDecreased", "observedGeneration went from %d to %d", old.Status.ObservedGeneration, p.pod.Status.ObservedGeneration)
	}

	running := find(k.w.runtime.containers, func(c *container) bool { return c.pod() == p.name && c.isRunning() })
	switch phase := p.pod.Status.Phase; {
	case phase == old.Status.Phase:
	case podutil.IsPodPhaseTerminal(phase) && running != nil:
		k.report(p.name, "G5/TerminalWhileRunning", "the pod is %s, but %s is running", phase, running.id)
	case phase == v1.PodSucceeded:
		k.checkSucceeded(p)
	case phase == v1.PodFailed:
		k.checkFailed(p)
	case p.mayReinitialize() && k.allows(pendingWhileReinitializing):
	case phase == v1.PodPending && p.isDynamic():
		k.report(p.name, "G5/PendingAgain", "the pod went from %s back to Pending", old.Status.Phase)
	}
}

// checkContainerStatus checks the attempt's entry in a status that the API server has just stored.
func (k *checker) checkContainerStatus(p *podHistory, a *attempt) {
	status := p.status(a)
	if status == nil {
		// A restart may have been canceled too late.
		if a.terminalStatusSeen && k.mustRetain(p, a) && p.waitingReason(a.spec) != "ContainerCreating" {
			k.report(p.name, "Retention/StatusLost", "the status of %s is gone, although it is one of the last %d", a.id, maxRetained)
		}
		return
	}
	if a.spec.kind == podutil.Containers && a.sandbox.isReady() && p.pod.Status.Phase == v1.PodRunning {
		p.initializedAt = latest(p.initializedAt, a.createdAt)
	}
	if status.Ready && !a.postStartReturned && !a.startInterrupted {
		k.report(p.name, "G5/ReadyBeforePostStart", "%s is ready, but its postStart hook has not returned", a.id)
	}
	terminated := status.State.Terminated
	if terminated == nil {
		return
	}
	if a.isRunning() {
		k.report(p.name, "G5/TerminatedWhileRunning", "%s is reported as terminated (%s), but it is running", a.id, terminated.Reason)
	} else if terminated.ExitCode != a.exitCode && terminated.Reason != "ContainerStatusUnknown" {
		k.report(p.name, "G5/WrongExitCode", "%s exited with %d, but is reported with %d", a.id, a.exitCode, terminated.ExitCode)
	}
	k.checkTerminationReason(p, a, terminated.Reason)
	if findSpec(p.pod, a.script.name) == nil && k.mustRetain(p, a) {
		if _, err := os.Stat(a.logPath()); err != nil {
			k.report(p.name, "G4/LogsLost", "%s has a terminal status, but no logs", a.id)
		}
	}
	a.terminalStatusSeen = a.terminalStatusSeen || terminated.ExitCode == a.exitCode
}

// mayReinitialize returns true if the pod has init containers, and they may have to run again. That
// lasts until the status has shown a regular container from after them.
func (p *podHistory) mayReinitialize() bool {
	if len(p.pod.Spec.InitContainers) == 0 {
		return false
	}
	return p.mayRestartAll() || p.initializedAt.Before(latest(p.sandboxLostAt, p.resetAt))
}

// checkSucceeded checks that every container that decides the phase ran and exited with 0.
func (k *checker) checkSucceeded(p *podHistory) {
	for i := range p.pod.Spec.Containers {
		c := &p.pod.Spec.Containers[i]
		switch s := p.specs[specID(c)]; {
		case !decidesPhase(p.pod, c):
		case p.allocated() != nil && !decidesPhase(p.allocated(), c):
			// The container is temporary, and the pod completed before the removal of its workload.
		case s == nil && p.deferred.Has(specID(c)) && p.deletedAt.IsZero():
			k.report(p.name, "G5/SucceededWithDeferred", "the pod succeeded, but %s is Deferred and never ran", c.Name)
		case s == nil || s.last() == nil:
			k.report(p.name, "G5/SucceededWithoutRunning", "the pod succeeded, but %s never ran", c.Name)
		case !slices.ContainsFunc(s.attempts, func(a *attempt) bool { return a.hasExited() && a.exitCode == 0 }):
			k.report(p.name, "G5/SucceededWithoutRunning", "the pod succeeded, but %s did not exit with 0", c.Name)
		}
	}
}

// checkFailed checks that a pod does not fail if all of its containers have succeeded.
func (k *checker) checkFailed(p *podHistory) {
	// The kubelet has rejected or evicted the pod, or the pod's deadline has passed.
	if p.allocated() == nil || p.pod.Status.Reason != "" {
		return
	}
	// A deletion or the loss of the sandbox can also make the pod fail.
	if !p.deletedAt.IsZero() || !p.sandboxLostAt.IsZero() {
		return
	}
	for _, pod := range []*v1.Pod{p.pod, p.allocated()} {
		for _, c := range pod.Spec.Containers {
			if s := p.specs[specID(&c)]; decidesPhase(pod, &c) && (s == nil || !s.hasSucceeded()) {
				return
			}
		}
	}
	k.report(p.name, "G5/FailedWithoutCause", "the pod failed, but all of its containers exited with 0")
}

// hasSucceeded returns true if the last attempt has exited with 0 on its own.
func (s *specHistory) hasSucceeded() bool {
	last := s.last()
	if last == nil || !last.hasExited() {
		return false
	}
	return last.exitCode == 0 && last.stopBeganAt.IsZero()
}

// expectResetStatus checks the status of a container that was deleted in order to start again.
func (k *checker) expectResetStatus(p *podHistory, s *specHistory) {
	last := s.last()
	if last == nil || !last.reset {
		return
	}
	// The status may wait for the termination of the pod, or for any call.
	if k.mayBeTerminating(p) || k.callIn(p, func(*call) bool { return true }) != nil {
		return
	}
	if status := p.status(last); status != nil && status.State.Running != nil {
		k.expect(p, runningButDeleted, "a status that does not show the deleted container "+last.id+" as running", promptBound)
	}
}

// expectPodState checks the pod's readiness, and G5 for cgroups.
func (k *checker) expectPodState(p *podHistory, specs []*specHistory) {
	_, inProgress := podutil.GetPodCondition(&p.pod.Status, v1.PodResizeInProgress)
	claimsResized := p.pod.Status.ObservedGeneration == p.pod.Generation && inProgress == nil && p.resizePending() == nil
	ready := true
	anyCounts := false
	for _, s := range specs {
		if s.removed || s.kind == podutil.EphemeralContainers || s.isRegularInit() {
			continue
		}
		status, _ := podutil.GetContainerStatus(containerStatuses(p.pod), s.Name)
		ready = ready && (status.Ready || s.exempt)
		anyCounts = anyCounts || !s.exempt
		k.expectExemptionDropped(p, s)
		// A late probe result can mark an exited container as ready until the next sync.
		if status.Ready && status.State.Running == nil {
			k.expect(p, "G5/ReadyButNotRunning", "ready=false in the status of "+s.Name+", which is not running,", recoveryBound)
		}
		if status.State.Waiting != nil && status.State.Waiting.Reason == v1.ContainerReasonUnallocated {
			k.expectPromptly(p, "G2/StatusLate", "a status other than Unallocated for "+s.Name, 0)
		}
		if claimsResized {
			k.expectContainerCgroup(p, s)
		}
	}
	ready = ready && anyCounts
	if podutil.IsPodReady(p.pod) != ready {
		k.expectPromptly(p, "G2/StatusLate", fmt.Sprintf("the pod condition Ready=%t", ready), 0)
	}
	if p.pod.Status.ObservedGeneration != p.pod.Generation {
		k.expectPromptly(p, "G2/StatusLate", fmt.Sprintf("observedGeneration %d", p.pod.Generation), 0)
	}
	isUnstable := slices.ContainsFunc(specs, func(s *specHistory) bool { return !k.isStable(p, s) })
	if isUnstable || k.usesTooMuchMemory(p) {
		return
	}
	if inProgress != nil && p.isDynamic() {
		k.expect(p, "Progress/ResizeConditionStuck", fmt.Sprintf("the removal of PodResizeInProgress for generation %d", inProgress.ObservedGeneration), promptBound)
	}
	if cgroup := k.w.cgroups[p.pod.UID]; cgroup != nil && claimsResized {
		if current, desired := limitsOfPodCgroup(cgroup), limitsOfPodCgroup(newPodCgroup(p.allocated())); current != desired {
			k.expect(p, "G5/PodCgroupMismatch", fmt.Sprintf("the pod cgroup to change from %v to %v", current, desired), promptBound)
		} else if p.isDynamicallyUpdated && !slices.ContainsFunc(specs, hasUnconfirmedResize) {
			k.expectSettledCharge(p)
		}
	}
}

// expectContainerCgroup checks a container of a pod whose status says that no resize is left.
func (k *checker) expectContainerCgroup(p *podHistory, s *specHistory) {
	a := s.running()
	if a == nil {
		return
	}
	// Only the next attempt gets the new limits.
	if !a.stopBeganAt.IsZero() || a.isStale(p.allocated(), s.Container) {
		return
	}
	current, desired := a.assumedLimits(), p.expectedLimits(a)
	if current == desired {
		return
	}
	if k.track(p, "G5/ContainerCgroupMismatch", a.id, checkPeriod) != nil {
		k.report(p.name, "G5/ContainerCgroupMismatch", "the status is current and has no resize condition, but %s has %v instead of %v", a.id, current, desired)
	}
}

// isStable returns true if the container gives the kubelet no reason to delay the end of a resize.
func (k *checker) isStable(p *podHistory, s *specHistory) bool {
	a := s.running()
	// A removed container holds its resources until it has terminated.
	if s.removed {
		return a == nil
	}
	// An ephemeral container has no resources, and the init containers have completed.
	if s.kind == podutil.EphemeralContainers || s.isRegularInit() {
		return true
	}
	if k.isBusy(p, s) || p.needsStart(s) {
		return false
	}
	return a == nil || a.assumedLimits() == p.expectedLimits(a)
}

// hasUnconfirmedResize returns true if a resize took effect although its call failed. The status
// and the charge then have the container's actual resources.
func hasUnconfirmedResize(s *specHistory) bool {
	a := s.running()
	return a != nil && a.assumedLimits() != limitsOf(a.resources)
}
