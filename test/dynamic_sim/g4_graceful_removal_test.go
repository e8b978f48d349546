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
	"cmp"
	"time"

	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// G4: a removal is graceful, even if the kubelet restarts.

// graceRounding allows for grace periods being whole seconds.
const graceRounding = 1500 * time.Millisecond

// mustStopGracefully returns true if the attempt must get its hook, signal and grace period. G4
// requires them for removed containers. The rules also apply to the pod's other containers.
func (k *checker) mustStopGracefully(p *podHistory, a *attempt) bool {
	if !p.isDynamic() {
		return false
	}
	// The rules do not cover a force deletion, a hard eviction or a restart of all containers.
	if p.gone || k.mayBeEvicted(p) || p.mayRestartAll() {
		return false
	}
	// If a call fails while the kubelet stops a whole pod, it stops the sandbox regardless.
	stopsWholePod := k.mayBeTerminating(p) || !a.sandbox.isReady()
	mayStopSandbox := stopsWholePod && k.isRecovering()
	return !mayStopSandbox
}

func (k *checker) checkPreStopOnce(p *podHistory, a *attempt) {
	if a.preStopCalls > 0 && !k.mayRepeatPreStop(p, a) {
		k.report(p.name, "G4/PreStopRepeated", "the preStop hook of %s runs again", a.id)
	}
	a.preStopInterrupted = false
}

// mayRepeatPreStop returns true if G4 allows the attempt's preStop hook to run again.
func (k *checker) mayRepeatPreStop(p *podHistory, a *attempt) bool {
	if a.preStopInterrupted {
		return true
	}
	// If a stop failed before the removal, the kubelet may have given up on that stop in between.
	if a.stopBeganAt.Before(a.spec.removedAt) && k.disruptedUntil.After(a.stopBeganAt) {
		return true
	}
	// Until a force deletion, the rule covers only removed containers.
	if !p.gone {
		return !a.spec.removed || !k.mustStopGracefully(p, a)
	}
	// A force deletion while the kubelet is down leaves no allocation to identify a dynamic pod.
	if !k.kubeletStartedAt.Before(a.stopBeganAt) {
		return true
	}
	wasDynamicAtStop := p.isDynamic() && p.dynamicAt.Before(a.stopBeganAt)
	return !wasDynamicAtStop || k.isRecovering()
}

func (k *checker) checkPreStopRan(p *podHistory, a *attempt) {
	if hasHook(a.spec.Container, preStop) && a.preStopCalls == 0 && k.mustStopGracefully(p, a) {
		k.report(p.name, "G4/PreStopSkipped", "%s was stopped without its preStop hook", a.id)
	}
}

// checkSignal checks a SIGTERM.
func (k *checker) checkSignal(p *podHistory, a *attempt) {
	k.checkPreStopRan(p, a)
	k.checkSidecarOrder(p, a)
	if !k.mustStopGracefully(p, a) || time.Until(p.killDeadline(a)) < graceRounding {
		return
	}
	if k.callIn(p, func(c *call) bool { return c.method == preStop && c.container == a.container }) != nil {
		k.report(p.name, "G4/PreStopCutShort", "%s got its stop signal during its preStop hook", a.id)
	}
}

// checkKill checks a SIGKILL.
func (k *checker) checkKill(p *podHistory, a *attempt) {
	if a.stopBeganAt.IsZero() {
		k.checkReasonToStop(p, a)
	}
	if !k.mustStopGracefully(p, a) {
		return
	}
	k.checkPreStopRan(p, a)
	deadline := p.killDeadline(a)
	// A deletion shows when the grace period of a sidecar began.
	terminatesWithoutDeletion := p.deletedAt.IsZero() && k.mayBeTerminating(p)
	if a.spec.isSidecar() && (!a.sandbox.isReady() || terminatesWithoutDeletion) {
		deadline = deadline.Add(-p.waitForWorkload(a))
	}
	if a.sigtermAt.IsZero() {
		k.report(p.name, "G4/StopSignalSkipped", "%s was killed without its stop signal", a.id)
	} else if time.Until(deadline) > graceRounding {
		k.report(p.name, "G4/GracePeriodShortened", "%s was killed %v before the end of its grace period", a.id, time.Until(deadline).Round(time.Second))
	}
}

// waitForWorkload returns an upper bound for the part of a sidecar's grace period that the stops of
// other containers have used. Temporary containers use none of it.
func (p *podHistory) waitForWorkload(sidecar *attempt) (wait time.Duration) {
	earliest := sidecar.stopBeganAt.Add(-2*p.gracePeriod() - maxStopDelay)
	for _, s := range p.specs {
		for _, a := range s.attempts {
			if a != sidecar && temporaryValue(s.Container) == "" {
				wait += a.stopTimeSince(earliest)
			}
		}
	}
	return wait
}

// stopTimeSince returns for how long the kubelet has been stopping the attempt since that time.
func (a *attempt) stopTimeSince(since time.Time) time.Duration {
	if a.stopBeganAt.IsZero() {
		return 0
	}
	return max(cmp.Or(a.finishedAt, time.Now()).Sub(latest(a.stopBeganAt, since)), 0)
}

// killDeadline returns the earliest end of the attempt's grace period.
func (p *podHistory) killDeadline(a *attempt) time.Time {
	deadline := a.stopBeganAt.Add(p.gracePeriod())
	if probe := a.spec.LivenessProbe; a.failedLiveness && probe.TerminationGracePeriodSeconds != nil {
		deadline = a.stopBeganAt.Add(min(p.gracePeriod(), time.Duration(*probe.TerminationGracePeriodSeconds)*time.Second))
	}
	if deletion := p.pod.DeletionTimestamp; deletion != nil && deletion.Time.Before(deadline) {
		return deletion.Time
	}
	return deadline
}

// expectRemoval checks G2 and G4 for a removed container.
func (k *checker) expectRemoval(p *podHistory, s *specHistory) {
	k.expectDiscard(p, s)
	a := cmp.Or(s.running(), s.last())
	switch {
	case a == nil || a.startedAt.IsZero() || k.mayBeEvicted(p):
	case a.isRunning() && a.stopBeganAt.IsZero():
		if !k.mayBeTerminating(p) {
			k.expectPromptly(p, "G2/StopLate", "the stop of removed container "+a.id, p.stopDelay())
		}
	case a.isRunning():
		// The kubelet always allows 2 seconds after the preStop hook.
		if time.Since(latest(a.stopBeganAt, s.removedAt)) > p.gracePeriod()+2*time.Second {
			k.expect(p, "G4/GracePeriodExtended", "the kill of "+a.id+" at the end of its grace period", promptBound+p.stopDelay())
		}
	case a.stopBeganAt.IsZero():
		// The container has exited on its own.
	case podutil.IsPodTerminal(p.pod):
		// The status of a terminal pod is final.
	case !a.terminalStatusSeen && k.mustRetain(p, a):
		k.expectEventually(p, "G4/TerminalStatusMissing", "the terminal status of "+a.id)
	}
}

// observeOutlivedStop updates the history of a container that has outlived an interrupted stop. Its
// next stop is a new one.
func (k *checker) observeOutlivedStop(p *podHistory, s *specHistory) {
	a := s.running()
	if a == nil || a.stopBeganAt.IsZero() {
		return
	}
	// The stop is still needed.
	mustRestart := a.postStartFailed || p.needsRestart(a)
	if mustRestart || a.isAbandoned() || k.mayBeTerminating(p) {
		return
	}
	// The stop may still be in progress.
	if k.isBusy(p, s) {
		return
	}
	if k.track(p, "OutlivedStop", a.id, promptBound) != nil {
		a.stopBeganAt = time.Time{}
		a.preStopCalls = 0
		a.keptAt = time.Now()
	}
}
