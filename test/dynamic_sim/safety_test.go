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
	"os"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	resourcehelper "k8s.io/component-helpers/resource"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/utils/ptr"
)

// The rules in this file say what must never happen. Each is checked when the event occurs.

const (
	// maxConcurrentCalls limits the starts and the stops in one pod (G6).
	maxConcurrentCalls = 10
	// addedStartSlots is how many of those starts can be of added containers.
	addedStartSlots = 9
	// stopSlots is the number of containers in a pod that G6 never delays. The others wait for at
	// most maxStopDelay.
	stopSlots    = 10
	maxStopDelay = 10 * time.Second
	// maxRepeatedCalls limits identical calls in callRateWindow.
	maxRepeatedCalls = 200
	callRateWindow   = 30 * time.Second
	// hotLoop is the rule for repeated calls. A violation ends the simulation, which would be slow.
	hotLoop = "Lifecycle/HotLoop"
	// maxRetained is the number of removed containers whose status the kubelet retains.
	maxRetained = 10
	// graceRounding allows for grace periods being whole seconds.
	graceRounding = 1500 * time.Millisecond
)

// checkAllocation checks that a new allocation is a whole generation of the pod, is not older than
// the previous allocation, and fits on the node.
func (k *checker) checkAllocation(p *podHistory) {
	i := slices.IndexFunc(p.desired, func(desired *v1.Pod) bool { return sameAllocation(desired, p.allocated()) })
	if i >= 0 {
		p.skipped = append(p.skipped, p.desired[:i]...)
		p.desired = p.desired[i:]
	} else if !k.w.trace.GateDisabled {
		k.report(p.name, "Allocation/NotAtomic", "the allocated spec is not a generation of the pod since %d", p.desired[0].Generation)
	}

	pods, err := k.w.kubelet.GetAllocatedPods()
	must(err)
	var total int64
	for _, pod := range pods {
		total += cpuRequest(pod)
	}
	if total > nodeCPUs*1000 {
		k.report(p.name, "Allocation/Overcommitted", "the kubelet has allocated %dm of %d CPUs", total, nodeCPUs)
	}
}

func cpuRequest(pod *v1.Pod) int64 {
	requests := resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{})
	return requests.Cpu().MilliValue()
}

// checkConcurrency checks G6.
func (k *checker) checkConcurrency(c *call) {
	rules := map[string]string{"CreateContainer": "G6/TooManyStarts", "StartContainer": "G6/TooManyStarts", "StopContainer": "G6/TooManyStops"}
	rule := rules[c.method]
	if rule == "" || k.isRecovering() || !k.pods[c.pod].isDynamic() {
		return
	}
	concurrent := 0
	for _, other := range k.w.calls {
		if other.pod == c.pod && rules[other.method] == rule && !other.waiting {
			concurrent++
		}
	}
	if concurrent > maxConcurrentCalls {
		k.report(c.pod, rule, "the runtime is busy with %d such calls in one pod", concurrent)
	}
}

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

// checkSubscription checks a call to GetContainerEvents. The kubelet logs an error whenever the
// stream ends.
func (k *checker) checkSubscription() {
	if !k.w.usedSubresource {
		k.report("", "G1/SubscribedToEvents", "the kubelet subscribed to container events, but no pod is dynamic")
	}
	k.subscriptions++
	if k.subscriptions > 1 && k.w.trace.CRIO {
		k.report("", "Runtime/SubscribedAgain", "the kubelet subscribed to container events again, although the runtime sends none")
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
	// An update restarts the container regardless of its policy.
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

// checkWithinAllocation checks G3 after the attempt's limits have changed from old. The kubelet
// decided on the change at decidedAt or later.
func (k *checker) checkWithinAllocation(p *podHistory, a *attempt, old limits, decidedAt time.Time) {
	if !p.isDynamic() {
		return
	}
	if limitsOf(a.resources).cpuRequest > old.cpuRequest {
		k.checkWithinNode(p, a)
	}
	// After a force deletion, pods/allocated no longer shows the allocation.
	if p.gone {
		return
	}
	// totalLimits does not count regular init containers.
	if a.spec.isRegularInit() {
		return
	}
	running := p.runningLimits()
	// Memory requests do not cross the CRI. G9 covers them.
	current := limitsOf(a.resources)
	if pull := p.lastPulls[a.image()]; time.Since(pull.last) < promptBound && pull.first.Before(decidedAt) {
		// A container holds its resources during its pull.
		decidedAt = pull.first
	}
	for i, value := range current.values() {
		// The pod cgroup enforces a pod-level value. G9/ReservesTooMuch covers one that is not actuated.
		if limitsOfSpec(p.allocated().Spec.Resources).values()[i] > 0 {
			continue
		}
		allowed := totalLimits(p.allocated()).values()[i]
		// The kubelet may have acted on a recent allocation that has this limit for the container, and
		// then on later allocations for other containers.
		actedOn := slices.IndexFunc(p.allocations, func(allocation allocation) bool {
			isRecent := decidedAt.Sub(allocation.replacedAt) < promptBound || k.isRecovering()
			spec := findSpec(allocation.pod, a.script.name)
			return isRecent && spec != nil && limitsOfSpec(&spec.Resources).values()[i] == value
		})
		if actedOn >= 0 {
			for _, allocation := range p.allocations[actedOn:] {
				allowed = max(allowed, totalLimits(allocation.pod).values()[i])
			}
		}
		if value > old.values()[i] && running.values()[i] > allowed {
			k.report(p.name, "G3/ExceedsAllocation", "with %s, the pod runs %v, but its allocation is %v", a.id, running, totalLimits(p.allocated()))
		}
	}
}

// checkWithinNode checks that the running containers, including terminating ones, fit on the node.
func (k *checker) checkWithinNode(p *podHistory, a *attempt) {
	var total int64
	for _, other := range k.pods {
		cgroup := k.w.cgroups[other.pod.UID]
		if other.allocated() == nil || (other.gone && k.allows(forceDeletion)) {
			continue
		}
		request := other.runningLimits().cpuRequest
		// The containers share a pod-level request.
		if cgroup != nil && limitsOfSpec(other.allocated().Spec.Resources).cpuRequest > 0 {
			request = min(request, limitsOfPodCgroup(cgroup).cpuRequest)
		}
		total += request
	}
	if total > nodeCPUs*1000 {
		k.report(p.name, "G3/ExceedsNode", "with %s, the running containers request %dm of %d CPUs", a.id, total, nodeCPUs)
	}
}

// heldLimits returns the attempt's limits, without an increase whose result the kubelet never
// received.
func (a *attempt) heldLimits() limits {
	actual := limitsOf(a.resources)
	assumed := a.assumedLimits()
	return limits{min(actual.cpuRequest, assumed.cpuRequest), min(actual.cpuLimit, assumed.cpuLimit), min(actual.memoryLimit, assumed.memoryLimit)}
}

// assumedLimits returns the limits that the runtime has last confirmed to the kubelet.
func (a *attempt) assumedLimits() limits {
	return ptr.Deref(a.beforeResize, limitsOf(a.resources))
}

// runningLimits adds up the running containers.
func (p *podHistory) runningLimits() (total limits) {
	for _, s := range p.specs {
		if a := s.running(); a != nil {
			total = total.plus(a.heldLimits())
		}
	}
	return total
}

// totalLimits adds up the regular containers and sidecars.
func totalLimits(pod *v1.Pod) (total limits) {
	for c, kind := range podutil.ContainerIter(&pod.Spec, podutil.InitContainers|podutil.Containers) {
		if kind == podutil.Containers || podutil.IsRestartableInitContainer(c) {
			total = total.plus(limitsOfSpec(&c.Resources))
		}
	}
	return total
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

// checkSidecarOrder checks that a sidecar gets its SIGTERM only after each regular container has
// exited or used its own grace period (G6).
func (k *checker) checkSidecarOrder(p *podHistory, a *attempt) {
	// A restart of all containers is an exception of G4, and a hard eviction has no grace period.
	if !a.spec.isSidecar() || p.mayRestartAll() || k.mayBeEvicted(p) {
		return
	}
	// The checker cannot read an allocation that the kubelet makes after a force deletion.
	isStaleInLastSpec := p.gone && findSpec(p.pod, a.script.name).Image != a.image()
	if (p.hasReasonToRestart(a) || isStaleInLastSpec) && k.allows(sidecarRestart) {
		return
	}
	for _, s := range p.specs {
		other := s.running()
		if other == nil || s.kind != podutil.Containers {
			continue
		}
		if other.stopBeganAt.IsZero() || time.Until(p.endOfGracePeriod(other)) > graceRounding {
			k.report(p.name, "Lifecycle/SidecarStoppedFirst", "%s got its stop signal before %s has exited or used its grace period", a.id, other.id)
		}
	}
}

// endOfGracePeriod returns the end of the grace period of an attempt whose stop has begun.
func (p *podHistory) endOfGracePeriod(a *attempt) time.Time {
	grace := p.gracePeriod()
	if seconds := p.pod.DeletionGracePeriodSeconds; seconds != nil {
		grace = min(grace, time.Duration(*seconds)*time.Second)
	}
	end := a.stopBeganAt.Add(grace)
	if !a.killAt.IsZero() && a.killAt.Before(end) {
		return a.killAt
	}
	return end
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
	// The grace period of a sidecar includes its wait for the other containers. Only a deletion shows
	// when that wait began.
	terminatesWithoutDeletion := p.deletedAt.IsZero() && k.mayBeTerminating(p)
	waitedForOthers := a.spec.isSidecar() && (!a.sandbox.isReady() || terminatesWithoutDeletion)
	if a.sigtermAt.IsZero() {
		k.report(p.name, "G4/StopSignalSkipped", "%s was killed without its stop signal", a.id)
	} else if time.Until(deadline) > graceRounding && !waitedForOthers {
		k.report(p.name, "G4/GracePeriodShortened", "%s was killed %v before the end of its grace period", a.id, time.Until(deadline).Round(time.Second))
	}
}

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

// resizePending returns the PodResizePending condition, or nil.
func (p *podHistory) resizePending() *v1.PodCondition {
	_, condition := podutil.GetPodCondition(&p.pod.Status, v1.PodResizePending)
	return condition
}

// mustRetain returns true if the attempt belongs to a removed container, has run, and the kubelet
// has no reason to delete its status and logs.
func (k *checker) mustRetain(p *podHistory, a *attempt) bool {
	if !a.spec.removed || a.startedAt.IsZero() {
		return false
	}
	// The user has discarded the container, or has put its name into the spec again.
	if p.isDiscarded(a.spec) || hasContainer(p.pod, a.name()) {
		return false
	}
	// The runtime container was deleted for another reason.
	if a.deletedExternally || a.lostInEviction || a.reset {
		return false
	}
	// The kubelet deletes all containers of a deleted or evicted pod.
	if !p.deletedAt.IsZero() || k.mayBeEvicted(p) {
		return false
	}
	// Finish times in the API are whole seconds.
	mayBeNewer := func(other *attempt) bool { return other.finishedAt.After(a.finishedAt.Add(-time.Second)) }
	newer := 0
	for _, s := range p.specs {
		wasRemovedEarlier := s.removed && s.removedAt.Before(a.spec.removedAt)
		if s.Name == a.name() && s.last() != a && !wasRemovedEarlier {
			// The name was reused, or the container was restarted.
			return false
		}
		if s != a.spec && s.removed && slices.ContainsFunc(s.attempts, mayBeNewer) {
			newer++
		}
	}
	return newer < maxRetained
}

func hasContainer(pod *v1.Pod, name string) bool {
	return slices.ContainsFunc(pod.Spec.Containers, func(c v1.Container) bool { return c.Name == name })
}
