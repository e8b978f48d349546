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
	"time"

	v1 "k8s.io/api/core/v1"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// The rules in this file apply to the containers of any pod: the kubelet needs a reason for each
// start, stop or repeated call.

const (
	// maxRepeatedCalls limits identical calls in callRateWindow.
	maxRepeatedCalls = 200
	callRateWindow   = 30 * time.Second
	// hotLoop is the rule for repeated calls. A violation ends the simulation, which would be slow.
	hotLoop = "Lifecycle/HotLoop"
	// If a container exits just before the kubelet stops it for a restart or a new sandbox, the
	// container runs again.
	exitBeforeStop exemption = "exit-before-stop"
	// If the kubelet restarts during an eviction, it reruns the containers that it has already
	// deleted. Removed containers that it has deleted lose their statuses.
	interruptedEviction exemption = "interrupted-eviction"
	// If the runtime fails to inspect a terminal pod while the kubelet starts, the kubelet counts that
	// pod as active, and can reject a running pod. The simulator does not inject this failure.
	failedInspection exemption = "failed-inspection"
)

// checkCallRate checks that the kubelet does not repeat a call without backoff.
func (k *checker) checkCallRate(c *call) {
	if time.Since(k.callsCountedSince) > callRateWindow {
		k.callsCountedSince = time.Now()
		k.callCounts = map[string]int{}
	}
	limit := maxRepeatedCalls
	if !c.isMutating() {
		// Each sync may look up the same image for many containers.
		limit *= 10
	}
	key := c.method + c.subject
	k.callCounts[key]++
	if k.callCounts[key] > limit {
		k.report(c.pod, hotLoop, "the kubelet called %s %s more than %d times in %v", c.method, c.subject, limit, callRateWindow)
	}
}

func (k *checker) checkStart(p *podHistory, a *attempt) {
	other := find(k.w.runtime.containers, func(c *container) bool {
		hasSameName := c.pod() == p.name && c.name() == a.name()
		return hasSameName && c != a.container && c.isRunning()
	})
	if other != nil {
		k.report(p.name, "Lifecycle/TwoRunning", "%s started while %s is running", a.id, other.id)
	}

	var previous *attempt
	for _, other := range a.spec.attempts {
		if other != a && !other.startedAt.IsZero() {
			previous = other
		}
	}
	if previous == nil {
		// The container has held its resources since its first attempt, even if that never ran.
		if len(a.spec.attempts) == 1 {
			k.checkWithinAllocation(p, a, limits{}, time.Now())
		}
		return
	}
	if previous.staleAtStop && previous.image() == a.image() {
		// The restart is a resize. The container can hold its new resources during its backoff.
		k.checkWithinAllocation(p, a, limitsOf(previous.resources), previous.finishedAt)
	}
	if a.spec.kind == podutil.Containers && !p.mayRunAgain(previous) {
		k.report(p.name, "Lifecycle/RanTwice", "%s started after %s, although its restart policy is %s", a.id, previous.id, p.restartPolicy(a.spec))
	}
}

// mayRunAgain returns true if the kubelet may start the container again after the attempt has run.
func (p *podHistory) mayRunAgain(previous *attempt) bool {
	if p.runsOnce(previous.spec) {
		return previous.lostInEviction
	}
	// An update restarts any other container regardless of its policy.
	if p.wasStale(previous) {
		return true
	}
	// The kubelet may allocate an update after a force deletion, when pods/allocated no longer shows
	// it.
	if p.gone {
		return true
	}
	// The runtime no longer shows that the container has run.
	if previous.lostInEviction || previous.reset {
		return true
	}
	wasInterrupted := previous.wasStopped() && p.restartPolicy(previous.spec) != v1.RestartPolicyNever
	return wasInterrupted || p.restarts(previous.spec, previous.exitCode)
}

// checkReasonToStop checks that the kubelet stops a container only for a reason.
func (k *checker) checkReasonToStop(p *podHistory, a *attempt) {
	if a.spec.removed || p.hasReasonToRestart(a) || a.mayBeAbandoned() {
		return
	}
	// The kubelet stops all containers of the pod.
	if !a.sandbox.isReady() || k.mayBeTerminating(p) || p.mayRestartAll() {
		return
	}
	k.report(p.name, "Lifecycle/StoppedWithoutReason", "the kubelet stops %s, which is allocated, up to date and healthy", a.id)
}

// hasReasonToRestart returns true if the attempt was updated, or its probe or hook has failed.
func (p *podHistory) hasReasonToRestart(a *attempt) bool {
	return p.wasStale(a) || a.failedLiveness || a.postStartFailed
}

func (k *checker) expectCleanup(p *podHistory) {
	if k.w.cgroups[p.pod.UID] != nil || find(k.w.runtime.sandboxes, func(s *sandbox) bool { return s.config.Metadata.Name == p.name }) != nil {
		k.expectEventually(p, "Progress/CleanupLate", "the removal of the pod's containers, sandbox and cgroup")
	}
}
