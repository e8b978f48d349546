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
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// G2: containers do not wait for each other.

const (
	// promptBound is the time for any step in a pod that has had an addition or a removal (G2). Slow
	// hooks, pulls and stops take at least twice as long.
	promptBound = 6 * time.Second
	// syncBackoff is the longest time until the pod worker retries a failed sync.
	syncBackoff     = 15 * time.Second
	maxImageBackoff = 5 * time.Minute
	// If a resize takes effect but its call fails, the kubelet assumes the old values until a retry.
	// If the resize is reverted first, there is no retry.
	unconfirmedResize exemption = "unconfirmed-resize"
)

// expectPromptly is expect for the work that G2 covers. delay is the time that the work may take in
// addition. In a pod to which G2 does not apply, the rule is Progress/UpdateLate instead.
func (k *checker) expectPromptly(p *podHistory, rule, subject string, delay time.Duration) {
	if !p.isDynamic() {
		k.expectEventually(p, "Progress/UpdateLate", subject)
		return
	}
	o := k.track(p, rule, subject, promptBound+delay)
	// A blocked pod worker delays all later work, so only the first delay in a pod is informative.
	if o == nil || p.wasBlocked {
		return
	}
	p.wasBlocked = true
	message := fmt.Sprintf("still waiting for %s after %v", subject, time.Since(o.since).Round(time.Second))
	if o.blocker != nil {
		message += fmt.Sprintf(", behind %s %s", o.blocker.method, o.blocker.subject)
	}
	// These situations have their own rules, because their causes differ.
	isFirstUpdate := o.since.Before(p.dynamicAt.Add(checkPeriod))
	isBehindPlainCall := o.blocker != nil && o.blocker.began.Before(p.dynamicAt)
	switch {
	case isFirstUpdate || isBehindPlainCall:
		rule = "G2/BlockedAtFirstUpdate"
	case p.sandboxes > 1:
		rule = "G2/BlockedAfterNewSandbox"
	}
	k.report(p.name, rule, "%s", message)
}

// expectOf is expectPromptly for work on one container. G2 does not cover ephemeral containers.
func (k *checker) expectOf(p *podHistory, s *specHistory, rule, subject string, delay time.Duration) {
	if s.kind == podutil.EphemeralContainers {
		k.expectEventually(p, "Progress/UpdateLate", subject)
	} else {
		k.expectPromptly(p, rule, subject, delay)
	}
}

// expectContainer checks an allocated container, other than a regular init container.
func (k *checker) expectContainer(p *podHistory, s *specHistory) {
	switch a := s.running(); {
	case k.isBusy(p, s):
	case a == nil && (p.needsStart(s) || k.lostRestart(p, s)):
		k.expectStart(p, s)
	case a == nil:
		k.expectTerminalStatus(p, s.last())
	case a.isAbandoned():
		// The kubelet counts from its first sync after the start.
		k.expectPromptly(p, "Temporary/StopLate", "the stop of "+a.id+", which has no client,", promptBound+p.stopDelay())
	case p.needsRestart(a):
		k.expectRestart(p, a)
	default:
		k.expectResize(p, a)
		k.expectRunningStatus(p, a)
	}
}

// expectStart checks a container that must run.
func (k *checker) expectStart(p *podHistory, s *specHistory) {
	switch {
	case k.mayDelayStart(p, s):
	case p.waitingReason(s) == "WaitingForResources":
		k.expect(p, "G3/WaitsNeedlessly", "the start of "+s.Name+", which fits its pod's allocation,", promptBound)
	case p.isDynamic() && !p.pullFailures[s.Image].last.IsZero() && strings.HasSuffix(p.waitingReason(s), "BackOff"):
		k.expect(p, "Progress/PullBackoffTooLong", "the next pull for "+s.Name, promptBound)
	default:
		k.expectOf(p, s, "G2/StartLate", fmt.Sprintf("attempt %d of %s", len(s.attempts)+1, s.Name), 0)
	}
}

// mayDelayStart returns true if the kubelet has a reason not to start the container yet.
func (k *checker) mayDelayStart(p *podHistory, s *specHistory) bool {
	for _, other := range p.specs {
		if other.Name == s.Name && other.running() != nil {
			return true
		}
	}
	// The rules of G7 compare the length of a backoff with that in a plain pod. In any pod, the pod
	// worker waits up to a minute for the end of a backoff, plus up to half of that as jitter.
	backoff := k.w.trace.maxRestartBackoff()
	backoff += max(syncBackoff, min(backoff, time.Minute)/2)
	last := s.last()
	mayHaveBackoff := last != nil && (len(s.attempts) > 1 || last.reset)
	if mayHaveBackoff && time.Since(last.finishedAt) < backoff {
		return true
	}
	if time.Since(s.createFailedAt) < backoff {
		return true
	}
	if s.mountsMissingVolume() {
		return true
	}
	if p.inImageBackoff(s.Image) {
		return true
	}
	// The container waits for the start or restart of another one.
	if k.mayWaitForOrder(p, s) || k.mayWaitForStartSlot(p, s) {
		return true
	}
	// Only a first start waits for resources. CRI-O deletes a container whose start failed, so the
	// next start is a first start again.
	isFirstStart := last == nil || (k.w.trace.CRIO && last.startFailed)
	return isFirstStart && k.mayWaitForResources(p, s, limits{})
}

// mayWaitForOrder returns true if the container may wait for the ordered restart of the pod's
// original containers.
func (k *checker) mayWaitForOrder(p *podHistory, s *specHistory) bool {
	if s.added {
		return false
	}
	for _, other := range p.specs {
		if other.isOriginal() && k.isBusy(p, other) {
			return true
		}
	}
	// The image of a pull in progress may have been updated since.
	return k.callIn(p, func(c *call) bool {
		return c.method == "PullImage" && p.hadImage(c.subject, (*specHistory).isOriginal)
	}) != nil
}

// hadImage returns true if a matching container had the image in any allocation.
func (p *podHistory) hadImage(image string, matches func(*specHistory) bool) bool {
	for _, allocation := range p.allocations {
		for c := range podutil.ContainerIter(&allocation.pod.Spec, podutil.AllContainers) {
			if c.Image == image && matches(p.specs[specID(c)]) {
				return true
			}
		}
	}
	return false
}

// inImageBackoff returns true if the kubelet may still delay the next pull. Each failure doubles
// the delay, so the delay is at most 10 seconds longer than the time since the first failure.
func (p *podHistory) inImageBackoff(image string) bool {
	failures, ok := p.pullFailures[image]
	return ok && time.Since(failures.last) < min(failures.last.Sub(failures.first)+10*time.Second, maxImageBackoff)+syncBackoff
}

// mountsMissingVolume returns true if the container's ConfigMap does not exist.
func (s *specHistory) mountsMissingVolume() bool {
	return len(s.VolumeMounts) > 0 && strings.HasPrefix(s.VolumeMounts[0].Name, missingVolume)
}

// expectRestart checks a running attempt that the kubelet must stop.
func (k *checker) expectRestart(p *podHistory, a *attempt) {
	isOnlyResize := a.spec.Image == a.image() && !a.isUnhealthy()
	if k.mayWaitForOrder(p, a.spec) || (isOnlyResize && k.mayDelayResize(p, a)) {
		return
	}
	// Use the rule of a plain pod, so that triage can compare the result with the unpatched kubelet.
	if p.mayHaveLostProbes(a) && !a.isStale(p.allocated(), a.spec.Container) {
		k.expectEventually(p, "Progress/UpdateLate", "the restart of "+a.id)
		return
	}
	k.expectOf(p, a.spec, "G2/StopLate", "the restart of "+a.id, 2*probePeriod+p.stopDelay())
}

// mayHaveLostProbes returns true if an original container with a startup probe runs again after it
// completed, and the kubelet has seen no failed liveness probe. See lost-probes.yaml.
func (p *podHistory) mayHaveLostProbes(a *attempt) bool {
	s := a.spec
	if !s.isOriginal() || s.StartupProbe == nil || a.livenessIsCached {
		return false
	}
	return slices.ContainsFunc(s.attempts, func(earlier *attempt) bool { return earlier != a && !p.restarts(s, earlier.exitCode) })
}

// lostRestart returns true if the kubelet stopped the container for an update, and nothing could
// have prevented it from starting the container again, regardless of the restart policy.
func (k *checker) lostRestart(p *podHistory, s *specHistory) bool {
	last := s.last()
	if p.runsOnce(s) {
		return false
	}
	// The stop was not for an update, or the update was reverted.
	if !last.staleAtStop || !last.isStale(p.allocated(), s.Container) {
		return false
	}
	// In these cases, the kubelet stops the container regardless of the update.
	hasFailed := last.postStartFailed || last.failedLiveness
	if hasFailed || !last.sandbox.isReady() || last.mayBeAbandoned() {
		return false
	}
	interruptedAt := p.sandboxLostAt
	// Kubernetes 1.37 gives up on such a restart after any failure, including a restart backoff.
	if !p.isDynamic() || last.stopBeganAt.Before(p.dynamicAt) {
		if s.hasRestartedWith(s.Image) {
			return false
		}
		interruptedAt = latest(interruptedAt, k.disruptedUntil, k.kubeletStartedAt)
		for _, failures := range p.pullFailures {
			interruptedAt = latest(interruptedAt, failures.last.Add(maxImageBackoff))
		}
	}
	return interruptedAt.Before(last.stopBeganAt)
}

// hasRestartedWith returns true if an attempt after the first had the image. The kubelet has a
// separate restart backoff for each image.
func (s *specHistory) hasRestartedWith(image string) bool {
	return slices.ContainsFunc(s.attempts[1:], func(a *attempt) bool { return a.image() == image })
}

func (p *podHistory) needsRestart(a *attempt) bool {
	return a.isStale(p.allocated(), a.spec.Container) || a.isUnhealthy()
}

// isUnhealthy returns true if the kubelet has seen the liveness probe fail, or must see that soon.
func (a *attempt) isUnhealthy() bool {
	if a.livenessIsCached {
		return true
	}
	s := a.spec
	if s.LivenessProbe == nil || !a.failingProbes.Has(liveness) {
		return false
	}
	return !isSlow(s.LivenessProbe) && !a.mayAwaitStartupProbe()
}

// mayAwaitStartupProbe returns true if the other probes of the attempt may not have begun.
func (a *attempt) mayAwaitStartupProbe() bool {
	probe := a.spec.StartupProbe
	return isSlow(probe) || (probe != nil && a.isStartingUp())
}

// expectResize checks the resources of an attempt that keeps running.
func (k *checker) expectResize(p *podHistory, a *attempt) {
	current, desired := a.assumedLimits(), p.expectedLimits(a)
	if current == desired || a.spec.kind == podutil.EphemeralContainers || k.mayDelayResize(p, a) {
		return
	}
	// Kubernetes 1.37 resizes a sidecar only once it has a successful result of the startup probe.
	var probing time.Duration
	if a.spec.isSidecar() && a.spec.StartupProbe != nil {
		if a.isStartingUp() {
			return
		}
		probing = 2 * probePeriod
	}
	k.expectPromptly(p, "G2/ResizeLate", fmt.Sprintf("the resize of %s from %v to %v", a.id, current, desired), probing)
}

func (k *checker) mayDelayResize(p *podHistory, a *attempt) bool {
	return k.usesTooMuchMemory(p) || k.mayWaitForResources(p, a.spec, a.assumedLimits())
}

// usesTooMuchMemory returns true if the kubelet must reject the pod's resize, because a new memory
// limit is below the usage.
func (k *checker) usesTooMuchMemory(p *podHistory) bool {
	for _, s := range p.specs {
		if a, limit := s.running(), limitsOfSpec(&s.Resources).memoryLimit; a != nil && limit > 0 && a.memoryUsage >= limit*mebibyte {
			return true
		}
	}
	limit := limitsOfPodCgroup(newPodCgroup(p.allocated())).memoryLimit
	return limit > 0 && k.w.memoryUsage(p.name) >= limit*mebibyte
}

// expectedLimits returns the allocated limits of the attempt's cgroup.
func (p *podHistory) expectedLimits(a *attempt) limits {
	spec := limitsOfSpec(&a.spec.Resources)
	if p.allocated().Spec.Resources == nil {
		return spec
	}
	// Pod-level limits apply to a container without limits. Its CPU shares are not specified.
	pod := limitsOfSpec(p.allocated().Spec.Resources)
	return limits{cmp.Or(spec.cpuRequest, limitsOf(a.resources).cpuRequest), cmp.Or(spec.cpuLimit, pod.cpuLimit), cmp.Or(spec.memoryLimit, pod.memoryLimit)}
}

// expectTerminalStatus checks the last attempt of a container that has completed on its own.
func (k *checker) expectTerminalStatus(p *podHistory, a *attempt) {
	if a.wasStopped() || a.startedAt.IsZero() {
		return
	}
	if status := p.status(a); status == nil || status.State.Terminated == nil {
		k.expectOf(p, a.spec, "G2/StatusLate", "the terminal status of "+a.id, 0)
	}
}

// expectRunningStatus checks the status of an attempt that keeps running.
func (k *checker) expectRunningStatus(p *podHistory, a *attempt) {
	s, status := a.spec, p.status(a)
	isResized := a.assumedLimits() == p.expectedLimits(a) && a.assumedLimits() == limitsOf(a.resources)
	ready := s.ReadinessProbe == nil || !a.failingProbes.Has(readiness)
	switch {
	case !a.stopBeganAt.IsZero() || a.postStartFailed:
	case status == nil || status.State.Running == nil:
		k.expectOf(p, s, "G2/StatusLate", "the running status of "+a.id, 0)
	case status.Image != a.image():
		k.expectOf(p, s, "G2/StatusLate", "the image in the status of "+a.id, 0)
	case s.kind == podutil.EphemeralContainers:
	case isResized && !reportsResources(status, s):
		k.expectPromptly(p, "G2/StatusLate", "the resources in the status of "+a.id, 0)
	case status.Ready != ready && !isSlow(s.ReadinessProbe) && !a.mayAwaitStartupProbe():
		k.expectPromptly(p, "G2/StatusLate", fmt.Sprintf("ready=%t in the status of %s", ready, a.id), 2*probePeriod)
	}
}

// reportsResources returns true if the status has the container's allocated resources.
func reportsResources(status *v1.ContainerStatus, s *specHistory) bool {
	actual := limitsOfSpec(status.Resources).values()
	allocated := limitsOfSpec(&s.Resources).values()
	for i := range allocated {
		if allocated[i] != 0 && actual[i] != allocated[i] {
			return false
		}
	}
	return equality.Semantic.DeepEqual(status.AllocatedResources, s.Resources.Requests)
}

func (p *podHistory) waitingReason(s *specHistory) string {
	status, _ := podutil.GetContainerStatus(containerStatuses(p.pod), s.Name)
	if status.State.Waiting == nil {
		return ""
	}
	return status.State.Waiting.Reason
}
