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
	"maps"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// The rules in this file say what must happen, and by when. Each periodic check lists the work that
// the kubelet could do at that moment. A rule is violated if an item stays listed for too long.

const (
	checkPeriod = time.Second
	// promptBound is the time for any step in a pod that has had an addition or a removal (G2). Slow
	// hooks, pulls and stops take at least twice as long.
	promptBound = 6 * time.Second
	// recoveryBound is the time in other pods, and after a failed call. It covers one periodic sync.
	recoveryBound = 2 * time.Minute
	// syncBackoff is the longest time until the pod worker retries a failed sync.
	syncBackoff = 15 * time.Second
	// allocationRetryPeriod is the longest time until the kubelet retries a deferred update.
	allocationRetryPeriod = 3 * time.Minute
	maxImageBackoff       = 5 * time.Minute

	runningButDeleted = "G5/RunningButDeleted"
)

type obligationKey struct {
	pod, rule, subject string
}

// obligation is work that the kubelet has to do.
type obligation struct {
	since, seenAt time.Time
	// blocker is another container's slow call that was in progress since the obligation began.
	blocker *call
}

func (k *checker) checkPeriodically() {
	// The offset keeps the checks from coinciding with the kubelet's timers.
	k.w.after(checkPeriod+time.Nanosecond, func() {
		k.observeAllocations()
		for _, name := range slices.Sorted(maps.Keys(k.pods)) {
			if k.w.kubelet != nil {
				k.observeUnfiredRule(k.pods[name])
				k.checkProgress(k.pods[name])
				k.checkVolumes(k.pods[name])
			}
		}
		k.checkRelease()
		maps.DeleteFunc(k.obligations, func(_ obligationKey, o *obligation) bool { return time.Since(o.seenAt) > 0 })
		k.checkPeriodically()
	})
}

// isSettled returns true if the kubelet has nothing to do, apart from restarting containers.
func (k *checker) isSettled() bool {
	return k.w.kubelet != nil && len(k.obligations) == 0 && len(k.w.calls) == 0
}

// isRecovering returns true if a call has failed recently.
func (k *checker) isRecovering() bool {
	return time.Since(k.disruptedUntil) < recoveryBound
}

// track lists an obligation. It returns the obligation if it has been listed for longer than bound.
func (k *checker) track(p *podHistory, rule, subject string, bound time.Duration) *obligation {
	key := obligationKey{p.name, rule, subject}
	o := cmp.Or(k.obligations[key], &obligation{since: time.Now()})
	k.obligations[key] = o
	o.seenAt = time.Now()
	if c := k.callIn(p, func(c *call) bool { return time.Since(c.began) > promptBound/2 }); c != nil {
		o.blocker = c
	}
	if k.callIn(p, func(c *call) bool { return c.method == "UpdateContainerResources" }) != nil {
		// This is an exception of G2.
		o.since = o.since.Add(checkPeriod)
	}
	if p.mayRestartAll() && rule != runningButDeleted {
		// This is an exception of G2.
		o.since = time.Now()
	}
	if time.Since(latest(o.since, k.kubeletStartedAt)) > bound && !k.isRecovering() {
		return o
	}
	return nil
}

// expect reports the rule if the subject has been listed for longer than bound.
func (k *checker) expect(p *podHistory, rule, subject string, bound time.Duration) {
	if o := k.track(p, rule, subject, bound); o != nil {
		k.report(p.name, rule, "still waiting for %s after %v", subject, time.Since(o.since).Round(time.Second))
	}
}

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

// expectEventually is expect for work that may wait for any slow call in the pod.
func (k *checker) expectEventually(p *podHistory, rule, subject string) {
	if k.callIn(p, func(c *call) bool { return time.Since(c.began) > checkPeriod }) == nil {
		k.expect(p, rule, subject, recoveryBound)
	}
}

// callIn returns a matching mutating call that is in progress in the pod, or nil.
func (k *checker) callIn(p *podHistory, matches func(*call) bool) *call {
	return find(k.w.calls, func(c *call) bool { return c.pod == p.name && matches(c) })
}

// isBusy returns true if the runtime is working on the container or pulling its image.
func (k *checker) isBusy(p *podHistory, s *specHistory) bool {
	return k.callIn(p, func(c *call) bool {
		// The pull and the creation precede the runtime container.
		if c.subject == s.Image || c.subject == specID(s.Container) {
			return true
		}
		return c.container != nil && c.container.name() == s.Name
	}) != nil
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

// mayWaitForStartSlot returns true if other starts use all slots that the container can have (G6).
func (k *checker) mayWaitForStartSlot(p *podHistory, s *specHistory) bool {
	starts := 0
	for _, c := range k.w.calls {
		if c.pod == p.name && (c.method == "CreateContainer" || c.method == "StartContainer") {
			starts++
		}
	}
	if s.added {
		return starts >= addedStartSlots
	}
	return starts >= maxConcurrentCalls
}

// stopDelay returns how long G6 allows a stop to wait. A stop waits only behind many others.
func (p *podHistory) stopDelay() time.Duration {
	if len(p.recentStops) == stopSlots && time.Since(p.recentStops[0]) < maxStopDelay {
		return maxStopDelay
	}
	return 0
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

// mayWaitForResources returns true if G3 allows an increase of the container's resources to wait.
func (k *checker) mayWaitForResources(p *podHistory, s *specHistory, current limits) bool {
	wanted, podLevel := limitsOfSpec(&s.Resources).values(), limitsOfSpec(p.allocated().Spec.Resources).values()
	if k.usesTooMuchMemory(p) {
		// The stuck resize keeps the kubelet from actuating a value that the pod was not created with.
		podLevel = limitsOfSpec(p.allocations[0].pod.Spec.Resources).values()
	}
	increases := false
	for i, value := range current.values() {
		// No container waits for a value that pod-level resources set.
		increases = increases || (podLevel[i] == 0 && wanted[i] > value)
	}
	if !increases {
		return false
	}
	for _, other := range p.specs {
		a, allocated := other.running(), limitsOfSpec(&other.Resources)
		// A removed container holds its resources until it has terminated.
		isTerminating := other.removed && (a != nil || k.isBusy(p, other))
		if isTerminating && allocated != (limits{}) {
			return true
		}
		// Another container holds its old resources until the runtime has confirmed their decrease.
		if a != nil && other != s && exceeds(a.assumedLimits(), allocated) {
			return true
		}
	}
	return false
}

func exceeds(a, b limits) bool {
	return a.cpuRequest > b.cpuRequest || a.cpuLimit > b.cpuLimit || a.memoryLimit > b.memoryLimit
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

// inImageBackoff returns true if the kubelet may still delay the next pull. Each failure doubles
// the delay, so the delay is at most 10 seconds longer than the time since the first failure.
func (p *podHistory) inImageBackoff(image string) bool {
	failures, ok := p.pullFailures[image]
	return ok && time.Since(failures.last) < min(failures.last.Sub(failures.first)+10*time.Second, maxImageBackoff)+syncBackoff
}

func (k *checker) checkProgress(p *podHistory) {
	if p.gone {
		k.expectCleanup(p)
		return
	}
	specs := slices.SortedFunc(maps.Values(p.specs), func(a, b *specHistory) int { return cmp.Compare(specID(a.Container), specID(b.Container)) })
	for _, s := range specs {
		if s.removed {
			k.expectRemoval(p, s)
		} else {
			k.expectResetStatus(p, s)
		}
	}
	k.expectRetentionLimit(p)
	if p.mayBeTerminal && slices.ContainsFunc(specs, k.outlivesCompletion) {
		p.mayBeTerminal = false
	}
	switch {
	case !p.deletedAt.IsZero():
		k.expectEventually(p, "Progress/DeletionLate", "the deletion of the pod")
	case podutil.IsPodTerminal(p.pod) || k.mayBeEvicted(p):
	case p.allocated() == nil:
		k.expect(p, "Progress/AdmissionLate", "the admission of the pod", recoveryBound)
	case p.pod.Spec.ActiveDeadlineSeconds != nil:
		// A trace sets only deadlines that have passed.
		k.expectEventually(p, "Progress/TerminalPhaseLate", "a terminal phase")
	case p.isComplete() && !slices.ContainsFunc(specs, func(s *specHistory) bool { return k.awaitsRestart(p, s) }):
		k.expectEventually(p, "Progress/TerminalPhaseLate", "a terminal phase")
	case !k.isInitialized(p):
		// The comparisons cover the sandbox and the init containers.
	case !p.mayBeTerminal:
		k.expectAllocation(p)
		for _, s := range specs {
			if !s.removed && !s.isRegularInit() {
				k.observeOutlivedStop(p, s)
				k.expectContainer(p, s)
			}
		}
		k.expectPodState(p, specs)
		k.expectCharge(p)
	case !slices.ContainsFunc(specs, func(s *specHistory) bool { return k.awaitsStart(p, s) }):
		k.expectEventually(p, "Progress/TerminalPhaseLate", "a terminal phase or a start")
	}
}

// outlivesCompletion returns true if the container shows that the kubelet has not seen the pod
// complete. Otherwise, the kubelet would have stopped a container that it has started since then.
func (k *checker) outlivesCompletion(s *specHistory) bool {
	a := s.running()
	if a == nil || s.kind != podutil.Containers {
		return false
	}
	// The kubelet has another reason to stop the container.
	if s.removed || a.failedLiveness || !a.sandbox.isReady() {
		return false
	}
	// The stop has begun, or a failed call may have delayed it.
	if !a.stopBeganAt.IsZero() || k.isRecovering() {
		return false
	}
	return time.Since(a.startedAt) > time.Minute
}

// awaitsStart returns true if the kubelet may start the container, but has a reason to wait.
func (k *checker) awaitsStart(p *podHistory, s *specHistory) bool {
	if p.needsStart(s) {
		return k.mayDelayStart(p, s)
	}
	return k.awaitsRestart(p, s)
}

// awaitsRestart is awaitsStart for a container that the kubelet has stopped. In a dynamic pod, such
// a container may restart regardless of its policy. The kubelet cannot tell whether the container
// exited just before the stop.
func (k *checker) awaitsRestart(p *podHistory, s *specHistory) bool {
	// The kubelet can treat a marked pod as dynamic, even if it has never allocated the addition.
	if !p.isMarked || s.removed {
		return false
	}
	last := s.last()
	if last == nil || !last.hasExited() || !last.wasStopped() {
		return false
	}
	// The kubelet has reported the container as terminated instead of waiting.
	if last.terminalStatusSeen {
		return false
	}
	return k.mayDelayStart(p, s)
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

// isInitialized returns true if regular containers can start.
func (k *checker) isInitialized(p *podHistory) bool {
	sandbox := k.w.runtime.readySandbox(p.name)
	if sandbox == nil || len(p.pod.Spec.InitContainers) == 0 {
		return sandbox != nil
	}
	created := false
	sidecarsRun := true
	for _, s := range p.specs {
		last := s.last()
		isInSandbox := last != nil && last.sandbox == sandbox && !last.createdAt.Before(p.resetAt)
		if s.kind == podutil.Containers && isInSandbox {
			if last.isRunning() {
				return true
			}
			created = true
		}
		if a := s.running(); s.isSidecar() && (a == nil || !a.postStartReturned) {
			sidecarsRun = false
		}
	}
	return created && sidecarsRun
}

// mountsMissingVolume returns true if the container's ConfigMap does not exist.
func (s *specHistory) mountsMissingVolume() bool {
	return len(s.VolumeMounts) > 0 && strings.HasPrefix(s.VolumeMounts[0].Name, missingVolume)
}

func (k *checker) expectCleanup(p *podHistory) {
	if k.w.cgroups[p.pod.UID] != nil || find(k.w.runtime.sandboxes, func(s *sandbox) bool { return s.config.Metadata.Name == p.name }) != nil {
		k.expectEventually(p, "Progress/CleanupLate", "the removal of the pod's containers, sandbox and cgroup")
	}
}

// expectRetentionLimit checks that removed containers do not accumulate.
func (k *checker) expectRetentionLimit(p *podHistory) {
	var left []string
	for _, c := range k.w.runtime.containers {
		a := k.attempts[c]
		if a == nil || c.pod() != p.name {
			continue
		}
		if a.spec.removed && !c.isRunning() {
			left = append(left, c.id)
		}
	}
	retained := 0
	for _, status := range p.pod.Status.ContainerStatuses {
		if status.State.Terminated == nil || hasContainer(p.pod, status.Name) {
			continue
		}
		// The documented exception to G4: the final status of a pod can have discarded containers, in
		// addition to the retained ones.
		if podutil.IsPodTerminal(p.pod) && p.discarded.Has(p.lastSpecID(status.Name)) {
			continue
		}
		// A removal takes effect with its allocation.
		if allocated := p.allocated(); allocated != nil && !hasContainer(allocated, status.Name) {
			retained++
		}
	}
	if retained > maxRetained {
		k.expect(p, "Retention/TooManyStatuses", fmt.Sprintf("the removal of all but %d statuses", maxRetained), recoveryBound)
	}
	if len(left) > maxRetained {
		k.expectEventually(p, "Retention/ContainersLeft", fmt.Sprintf("the deletion of some of %v", left))
	}
}

func (k *checker) expectAllocation(p *podHistory) {
	pending := p.resizePending()
	switch {
	case sameAllocation(p.allocated(), p.pod):
		if pending != nil {
			k.expectPromptly(p, "G2/StatusLate", "the removal of PodResizePending", 0)
		}
	case pending == nil:
		k.expectPromptly(p, "G2/AllocationLate", fmt.Sprintf("an allocation of generation %d, or PodResizePending", p.pod.Generation), 0)
	case k.fits(p):
		k.expect(p, "Progress/DeferredAlthoughItFits", fmt.Sprintf("the allocation of generation %d", p.pod.Generation), allocationRetryPeriod+promptBound)
	}
}

// fits returns true if the desired spec fits on the node by every way of counting the other pods.
func (k *checker) fits(p *podHistory) bool {
	total := cpuRequest(p.pod)
	for _, other := range k.pods {
		holdsResources := !other.gone && other.allocated() != nil && !podutil.IsPodTerminal(other.pod)
		if other == p || !holdsResources {
			continue
		}
		total += max(cpuRequest(other.pod), cpuRequest(other.allocated()))
		for _, s := range other.specs {
			if a := s.running(); a != nil && (s.removed || exceeds(limitsOf(a.resources), limitsOfSpec(&s.Resources))) {
				total += limitsOf(a.resources).cpuRequest
			}
		}
	}
	return total <= nodeCPUs*1000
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

// expectOf is expectPromptly for work on one container. G2 does not cover ephemeral containers.
func (k *checker) expectOf(p *podHistory, s *specHistory, rule, subject string, delay time.Duration) {
	if s.kind == podutil.EphemeralContainers {
		k.expectEventually(p, "Progress/UpdateLate", subject)
	} else {
		k.expectPromptly(p, rule, subject, delay)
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

// expectTerminalStatus checks the last attempt of a container that has completed on its own.
func (k *checker) expectTerminalStatus(p *podHistory, a *attempt) {
	if a.wasStopped() || a.startedAt.IsZero() {
		return
	}
	if status := p.status(a); status == nil || status.State.Terminated == nil {
		k.expectOf(p, a.spec, "G2/StatusLate", "the terminal status of "+a.id, 0)
	}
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

func (p *podHistory) needsRestart(a *attempt) bool {
	return a.isStale(p.allocated(), a.spec.Container) || a.isUnhealthy()
}

func (k *checker) mayDelayResize(p *podHistory, a *attempt) bool {
	return k.usesTooMuchMemory(p) || k.mayWaitForResources(p, a.spec, a.assumedLimits())
}

// expectRestart checks a running attempt that the kubelet must stop.
func (k *checker) expectRestart(p *podHistory, a *attempt) {
	isOnlyResize := a.spec.Image == a.image() && !a.isUnhealthy()
	if k.mayWaitForOrder(p, a.spec) || (isOnlyResize && k.mayDelayResize(p, a)) {
		return
	}
	k.expectOf(p, a.spec, "G2/StopLate", "the restart of "+a.id, 2*probePeriod+p.stopDelay())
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

// observeOutlivedStop updates the history of a container that has outlived an interrupted stop. Its
// next stop is a new one.
func (k *checker) observeOutlivedStop(p *podHistory, s *specHistory) {
	a := s.running()
	if a == nil || a.stopBeganAt.IsZero() {
		return
	}
	// The stop is still needed.
	if a.postStartFailed || p.needsRestart(a) || a.isAbandoned() || k.mayBeTerminating(p) {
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

// lostRestart returns true if the kubelet stopped the container for an update, and nothing could
// have prevented it from starting the container again, regardless of the restart policy.
func (k *checker) lostRestart(p *podHistory, s *specHistory) bool {
	last := s.last()
	// The stop was not for an update, or the update was reverted.
	if !last.staleAtStop || !last.isStale(p.allocated(), s.Container) {
		return false
	}
	// In these cases, the kubelet stops the container regardless of the update.
	if !last.sandbox.isReady() || last.postStartFailed || last.failedLiveness || last.mayBeAbandoned() {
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
		// This is an exception of G2. After it has restarted all containers, Kubernetes 1.37 queues the
		// pod of that sync again, which replaces a newer one.
		var delay time.Duration
		if p.pod.Generation == p.restartAllGeneration {
			delay = recoveryBound
		}
		k.expectPromptly(p, "G2/StatusLate", fmt.Sprintf("observedGeneration %d", p.pod.Generation), delay)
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
		} else if p.isMarked && !slices.ContainsFunc(specs, hasUnconfirmedResize) {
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
