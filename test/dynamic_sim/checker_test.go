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
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/utils/ptr"
)

// checker records what crosses the API and the CRI, and reports violations. This file maintains the
// history. Each guarantee has its rules in a file of its own, which README.md lists.
type checker struct {
	w    *world
	pods map[string]*podHistory
	// attempts has an entry for each runtime container that was ever created.
	attempts map[*container]*attempt

	kubeletStartedAt time.Time
	// disruptedUntil is the end of the last injected failure of a call or of the runtime.
	disruptedUntil time.Time
	// evictionsUntil is the end of the last period in which the kubelet could evict pods.
	evictionsUntil time.Time

	callCounts        map[string]int
	callsCountedSince time.Time

	obligations map[obligationKey]*obligation
	// compared is nil unless a step of a differential trace is in progress.
	compared *comparison
	// observed has the observations since the last compared step of a neighbor trace. causeAt is when
	// that step took effect.
	observed map[string][]observation
	// renumbered has the sidecars for which observation.IsRenumbered is true.
	renumbered []string
	causeAt    time.Time
	// subscriptions counts the kubelet's calls to GetContainerEvents.
	subscriptions int
	// subresource is that of the user's update in progress.
	subresource string
	// inFlight is the charge of that update, while it waits for a retry.
	inFlight amounts
	// unreleased has the charges that may stay until the next recalculation of the quota.
	unreleased amounts
}

type podHistory struct {
	name string
	// pod is the last version in the API server.
	pod     *v1.Pod
	gone    bool
	evicted bool
	// desired has each generation of the pod, starting with the one that is allocated.
	desired []*v1.Pod
	// versions has the pod after each change to its spec or annotations.
	versions    []*v1.Pod
	allocations []allocation
	specs       map[string]*specHistory
	volumes     []*volumeHistory

	// isDynamicallyUpdated is true once the pod has had the condition DynamicallyUpdated.
	isDynamicallyUpdated bool
	// paid is how much of the pod's spec quota must have admitted.
	paid amounts
	// largestSpec has the largest totals of the pod's specs.
	largestSpec amounts
	// lastCharge is the pod's charge after the last write at which quota counted the pod.
	lastCharge amounts
	// overtakingResize is the last generation that pods/resize wrote before the pod was dynamically
	// updated, and before the kubelet had reported the allocation of an earlier resize. Before the
	// first status, any update counts.
	overtakingResize int64
	// lacksLimit is true for each limit that a status has lacked, from the last current status on.
	lacksLimit [len(amounts{})]bool
	// inPlainResize is true while the status reports a resize from before the pod was dynamic.
	inPlainResize bool
	// hasPlainStatus is true while the status is from before the pod was dynamic.
	hasPlainStatus bool
	// hasStatusBeforeUpdate is true while the status is from before the pod was dynamically updated.
	hasStatusBeforeUpdate bool
	// dynamicAt is when the kubelet first allocated an addition or a removal.
	dynamicAt     time.Time
	deletedAt     time.Time
	sandboxLostAt time.Time
	// recentStops has the beginnings of the last preStop and StopContainer calls.
	recentStops []time.Time
	// restartAllUntil is the end of the period in which a RestartAllContainers rule may take effect.
	restartAllUntil time.Time
	// restartAllCause is the last attempt whose exit matched such a rule.
	restartAllCause *attempt
	// resetAt is when the kubelet last created a sandbox, or deleted a container for such a rule.
	resetAt time.Time
	// initializedAt is the creation of the newest regular container in a Running status.
	initializedAt time.Time
	// sandboxes counts the attempts to create a sandbox.
	sandboxes int
	// deferred has the specIDs in each generation that was reported as Deferred.
	deferred sets.Set[string]
	// discarded has the specIDs of the containers that the user has discarded.
	discarded sets.Set[string]
	// discardedWithRemoval has those that were discarded by the update that removed them.
	discardedWithRemoval sets.Set[string]
	// skipped has the generations between two observed allocations. The kubelet can allocate two
	// generations at the same instant.
	skipped []*v1.Pod
	// mayBeTerminal is true if the kubelet could have seen the pod complete since its last start.
	mayBeTerminal bool
	wasBlocked    bool
	pullFailures  map[string]period
	// lastPulls has the last pull of each image.
	lastPulls map[string]period
}

type period struct {
	first, last time.Time
}

// allocation is a result of pods/allocated.
type allocation struct {
	pod *v1.Pod
	// replacedAt is zero for the current allocation.
	replacedAt time.Time
}

// specHistory is a container of a pod, from its allocation on.
type specHistory struct {
	// Container is the last allocated version.
	*v1.Container
	kind podutil.ContainerType
	// added is true for a regular container that the pod was not created with.
	added bool
	// exempt is true if the last allocation exempts the container from pod readiness.
	exempt    bool
	removed   bool
	removedAt time.Time
	attempts  []*attempt
	// statusDiscarded is true once the API server has had no status for a discarded container.
	statusDiscarded bool
	// createFailedAt is when CreateContainer last failed. A failed restart increases the backoff.
	createFailedAt time.Time
}

// attempt is the history of a runtime container.
type attempt struct {
	*container
	spec *specHistory
	// postStartReturned is also true if the container has no hook.
	postStartReturned, postStartFailed bool
	// startInterrupted is true if a crash or a failed call could have skipped the postStart hook.
	startInterrupted bool
	// startFailed is true if StartContainer returned an error, even if the container started.
	startFailed bool
	// stopBeganAt is the time of the first preStop or StopContainer call.
	stopBeganAt time.Time
	// stopCalledAt also counts a call that came after the exit, or while the runtime was down. The
	// kubelet cannot tell the latter from a call whose response was lost.
	stopCalledAt time.Time
	// clients counts the attach requests in flight. idleSince is the end of the last request or
	// postStart hook, or the start of the kubelet.
	clients   int
	idleSince time.Time
	// wasAbandoned is true if isAbandoned was true before a request or a crash.
	wasAbandoned bool
	// keptAt is when the container last outlived a stop that was interrupted and is no longer needed.
	keptAt time.Time
	// staleAtStop is true if the stop began because of an image update or a resize.
	staleAtStop  bool
	preStopCalls int
	// preStopInterrupted is true if the kubelet cannot know the result of the last preStop call.
	preStopInterrupted bool
	failedLiveness     bool
	// livenessIsCached is true if the current kubelet has seen the failure. In any pod, a restart of
	// the kubelet loses all probe results.
	livenessIsCached bool
	// knownUnready is true if the kubelet crashed while the API did not show the container as ready,
	// and the readiness probe still fails.
	knownUnready bool
	// stoppedAfterExit is true if the kubelet tried to restart the container before it saw the exit.
	stoppedAfterExit bool
	// terminalStatusSeen is true once the API server has shown the container as terminated.
	terminalStatusSeen bool
	deletedExternally  bool
	// reset is true if the attempt was deleted in a way that makes the container start again: by
	// RestartAllContainers, or by CRI-O after a failed start.
	reset bool
	// deletedInEviction is true if the kubelet deleted the container during memory pressure.
	deletedInEviction bool
	// lostInEviction is true if the kubelet then crashed before it had reported the eviction.
	lostInEviction bool
	// beforeResize holds the previous limits until a resize call has reported success.
	beforeResize *limits
}

func newChecker(w *world) *checker {
	return &checker{w: w, pods: map[string]*podHistory{}, attempts: map[*container]*attempt{}, obligations: map[obligationKey]*obligation{}}
}

// report records the first violation of each rule in each pod. One that may be inherited does not
// hide one that cannot be.
func (k *checker) report(pod, rule, format string, args ...any) {
	if slices.Contains(violatedUpstream, rule) && !k.pods[pod].isDynamic() {
		return
	}
	v := violation{Rule: rule, Pod: pod, Message: fmt.Sprintf(format, args...)}
	v.MayBeInherited = k.pods[pod] != nil && k.pods[pod].mayBeInherited(rule, v.Message)
	isSame := func(other violation) bool {
		return other.Rule == rule && other.Pod == pod && other.MayBeInherited == v.MayBeInherited
	}
	if !slices.ContainsFunc(k.w.result.Violations, isSame) {
		k.w.result.Violations = append(k.w.result.Violations, v)
		k.w.log(pod, violationSource, "%s: %s", rule, v.Message)
	}
}

// findSpec returns the container with the specID, or nil.
func findSpec(pod *v1.Pod, id string) *v1.Container {
	for c := range podutil.ContainerIter(&pod.Spec, podutil.AllContainers) {
		if specID(c) == id {
			return c
		}
	}
	return nil
}

// sameAllocation compares the fields that the simulator changes and the kubelet allocates.
func sameAllocation(a, b *v1.Pod) bool {
	same := func(a, b v1.Container) bool {
		return specID(&a) == specID(&b) && a.Image == b.Image && limitsOfSpec(&a.Resources) == limitsOfSpec(&b.Resources)
	}
	return slices.EqualFunc(a.Spec.Containers, b.Spec.Containers, same) &&
		slices.EqualFunc(a.Spec.InitContainers, b.Spec.InitContainers, same) &&
		slices.EqualFunc(a.Spec.Volumes, b.Spec.Volumes, func(a, b v1.Volume) bool { return a.Name == b.Name }) &&
		limitsOfSpec(a.Spec.Resources) == limitsOfSpec(b.Spec.Resources)
}

// allocated returns the allocated pod, or nil if the kubelet has not admitted the pod.
func (p *podHistory) allocated() *v1.Pod {
	if len(p.allocations) == 0 {
		return nil
	}
	return p.allocations[len(p.allocations)-1].pod
}

func (p *podHistory) isDynamic() bool {
	return !p.dynamicAt.IsZero()
}

func (p *podHistory) gracePeriod() time.Duration {
	return time.Duration(*p.pod.Spec.TerminationGracePeriodSeconds) * time.Second
}

func (p *podHistory) restartPolicy(s *specHistory) v1.RestartPolicy {
	return v1.RestartPolicy(ptr.Deref(s.RestartPolicy, v1.ContainerRestartPolicy(p.pod.Spec.RestartPolicy)))
}

func (s *specHistory) isSidecar() bool {
	return s.kind == podutil.InitContainers && podutil.IsRestartableInitContainer(s.Container)
}

// isRegularInit returns true for an init container that runs to completion.
func (s *specHistory) isRegularInit() bool {
	return s.kind == podutil.InitContainers && !s.isSidecar()
}

// isOriginal returns true if the container was not added, and is still allocated.
func (s *specHistory) isOriginal() bool {
	return !s.added && !s.removed
}

// last returns the newest attempt, or nil.
func (s *specHistory) last() *attempt {
	if len(s.attempts) == 0 {
		return nil
	}
	return s.attempts[len(s.attempts)-1]
}

// running returns the running attempt, or nil.
func (s *specHistory) running() *attempt {
	return find(s.attempts, func(a *attempt) bool { return a.isRunning() })
}

// wasStopped returns true if the kubelet has begun to stop the attempt, even if that was too late.
func (a *attempt) wasStopped() bool {
	return !a.stopBeganAt.IsZero() || a.stoppedAfterExit
}

// isStale returns true if the attempt needs a restart to match its spec in the allocated pod.
func (a *attempt) isStale(pod *v1.Pod, spec *v1.Container) bool {
	if spec.Image != a.image() {
		return true
	}
	// The only resize policy in a trace is RestartContainer for memory.
	restartsOnResize := len(spec.ResizePolicy) > 0
	// A container without a limit inherits the pod-level one.
	limit := cmp.Or(limitsOfSpec(&spec.Resources).memoryLimit, limitsOfSpec(pod.Spec.Resources).memoryLimit)
	return restartsOnResize && limit != limitsOf(a.resources).memoryLimit
}

// wasStale returns true if any allocation since createdAt and keptAt required a restart.
func (p *podHistory) wasStale(a *attempt) bool {
	since := latest(a.createdAt, a.keptAt)
	return slices.ContainsFunc(p.allocations, func(allocation allocation) bool {
		hasApplied := allocation.replacedAt.IsZero() || allocation.replacedAt.After(since)
		spec := findSpec(allocation.pod, a.script.name)
		return hasApplied && spec != nil && a.isStale(allocation.pod, spec)
	})
}

// needsStart returns true if the container is not running, but its restart policy requires it to.
func (p *podHistory) needsStart(s *specHistory) bool {
	if s.removed || s.running() != nil {
		return false
	}
	last := s.last()
	if last == nil || last.reset {
		return true
	}
	// An ephemeral container has only one attempt.
	if s.kind == podutil.EphemeralContainers {
		return false
	}
	// The attempt was created, but has not started.
	if !last.hasExited() {
		return true
	}
	return p.restarts(s, last.exitCode)
}

func (p *podHistory) restarts(s *specHistory, exitCode int32) bool {
	return podutil.ContainerShouldRestart(*s.Container, p.pod.Spec, exitCode)
}

func (s *specHistory) restartsAll(exitCode int32) bool {
	rule, matches := podutil.FindMatchingContainerRestartRule(*s.Container, exitCode)
	return matches && rule.Action == v1.ContainerRestartRuleActionRestartAllContainers
}

// mayRestartAll returns true if the kubelet may kill and delete all containers of the pod. If the
// container with the rule is removed right after its exit, the rule may or may not fire.
func (p *podHistory) mayRestartAll() bool {
	return time.Now().Before(p.restartAllUntil)
}

// observeUnfiredRule ends the period of mayRestartAll if the removal has won against the rule.
func (k *checker) observeUnfiredRule(p *podHistory) {
	if !p.mayRestartAll() || !p.restartAllCause.spec.removed || k.isRecovering() {
		return
	}
	if _, c := podutil.GetPodCondition(&p.pod.Status, v1.AllContainersRestarting); c != nil && c.Status == v1.ConditionTrue {
		return
	}
	if time.Since(latest(p.restartAllCause.spec.removedAt, k.kubeletStartedAt)) > promptBound {
		p.restartAllUntil = time.Now()
	}
}

// isComplete returns true if no allocated regular container that decides the phase is running or
// needs to.
func (p *podHistory) isComplete() bool {
	for _, s := range p.specs {
		if s.kind != podutil.Containers || s.removed || !decidesPhase(p.allocated(), s.Container) {
			continue
		}
		if p.needsStart(s) {
			return false
		}
		a := s.running()
		if a == nil {
			continue
		}
		// The kubelet does not wait for a container that it will kill and not restart.
		if !a.failedLiveness || p.restarts(s, exitCodeKilled) {
			return false
		}
	}
	return true
}

// mayBeTerminating returns true if the kubelet may have a reason to stop all containers of the pod.
func (k *checker) mayBeTerminating(p *podHistory) bool {
	return !p.deletedAt.IsZero() ||
		p.mayBeTerminal ||
		p.pod.Spec.ActiveDeadlineSeconds != nil ||
		podutil.IsPodTerminal(p.pod) ||
		k.mayBeEvicted(p)
}

// mayBeEvicted returns true during memory pressure. Which pods the kubelet evicts becomes visible
// only after it has stopped their containers.
func (k *checker) mayBeEvicted(p *podHistory) bool {
	return p.evicted || time.Now().Before(k.evictionsUntil)
}

// observeAllocations reads pods/allocated for each pod.
func (k *checker) observeAllocations() {
	if k.w.kubelet == nil {
		return
	}
	for name := range k.w.api.pods {
		pod, err := k.w.kubelet.GetAllocatedPodByName(metav1.NamespaceDefault, name)
		must(err)
		p := k.pods[name]
		if old := p.allocated(); pod != nil && pod != old {
			k.observeAllocation(p, old, pod)
			k.checkExemptions(p, old)
			k.checkCharge(p)
		}
	}
}

func (k *checker) observeAllocation(p *podHistory, old, pod *v1.Pod) {
	if old != nil && sameAllocation(old, pod) && len(old.Spec.EphemeralContainers) == len(pod.Spec.EphemeralContainers) {
		p.allocations[len(p.allocations)-1].pod = pod
		return
	}
	if old != nil {
		p.allocations[len(p.allocations)-1].replacedAt = time.Now()
	}
	p.allocations = append(p.allocations, allocation{pod: pod})

	changed := false
	var names []string
	for c, kind := range podutil.ContainerIter(&pod.Spec, podutil.AllContainers) {
		if p.specs[specID(c)] == nil {
			p.specs[specID(c)] = &specHistory{kind: kind, added: old != nil && kind == podutil.Containers}
			changed = changed || p.specs[specID(c)].added
		}
		p.specs[specID(c)].Container = c
		names = append(names, c.Name)
	}
	for id, s := range p.specs {
		if !s.removed && findSpec(pod, id) == nil {
			s.removed = true
			s.removedAt = time.Now()
			changed = true
		}
	}
	if changed && !p.isDynamic() {
		p.dynamicAt = time.Now()
	}
	p.mayBeTerminal = p.mayBeTerminal || p.isComplete()
	k.w.log(p.name, "kubelet", "allocated %s", strings.Join(names, ", "))
	k.checkAllocation(p)
}

func (k *checker) podChanged(name string, pod *v1.Pod) {
	p := k.pods[name]
	if p == nil {
		p = &podHistory{
			name:                 name,
			specs:                map[string]*specHistory{},
			pullFailures:         map[string]period{},
			lastPulls:            map[string]period{},
			deferred:             sets.New[string](),
			discarded:            sets.New[string](),
			discardedWithRemoval: sets.New[string](),
		}
		p.pod = pod
		p.paid = totalAmounts(pod)
		p.desired = []*v1.Pod{pod}
		p.versions = []*v1.Pod{pod}
		k.pods[name] = p
		if k.w.trace.AsDynamic {
			p.isDynamicallyUpdated = true
			p.dynamicAt = time.Now()
		}
	}
	if pod == nil || pod.DeletionTimestamp != nil {
		p.deletedAt = cmp.Or(p.deletedAt, time.Now())
	}
	if pod == nil {
		p.gone = true
		k.w.log(name, "api", "the pod is gone")
		k.recordTime("the deletion")
		return
	}
	old := p.pod
	p.pod = pod
	if pod.Status.Reason == "Evicted" {
		p.evicted = true
	}
	// An evicted pod succeeds if its containers exit with 0.
	if podutil.IsPodTerminal(pod) && k.mayBeEvicted(p) {
		p.evicted = true
	}
	k.observeCharge(p, old)
	k.recordStatus(pod, old)
	defer k.checkCharge(p)
	defer k.checkReservation(p)
	defer k.checkSpecsFit(p)
	if pod.Generation != old.Generation || !maps.Equal(pod.Annotations, old.Annotations) {
		p.versions = append(p.versions, pod)
	}
	if pod.Generation != old.Generation {
		p.desired = append(p.desired, pod)
		p.observeVolumes(old)
		return
	}
	if k.w.options.Timeline && describeStatus(pod) != describeStatus(old) {
		k.w.log(name, "status", "%s", describeStatus(pod))
	}
	if pending := p.resizePending(); pending != nil && pending.Reason == v1.PodReasonDeferred && pending.ObservedGeneration == pod.Generation {
		for i := range pod.Spec.Containers {
			p.deferred.Insert(specID(&pod.Spec.Containers[i]))
		}
	}
	k.checkStatus(p, old)
	k.checkReadiness(p)
	k.checkDiscards(p)
}

// describeStatus summarizes the parts of a pod's status that the rules check.
func describeStatus(pod *v1.Pod) string {
	parts := []string{string(pod.Status.Phase) + pod.Status.Reason, fmt.Sprintf("generation=%d/%d", pod.Status.ObservedGeneration, pod.Generation)}
	checkedConditions := []v1.PodConditionType{v1.PodReady, v1.PodResizePending, v1.PodResizeInProgress}
	for _, c := range pod.Status.Conditions {
		if c.Status == v1.ConditionTrue && slices.Contains(checkedConditions, c.Type) {
			parts = append(parts, strings.TrimSuffix(string(c.Type)+"/"+c.Reason, "/"))
		}
	}
	for _, s := range containerStatuses(pod) {
		state := "Running"
		switch {
		case s.State.Waiting != nil:
			state = s.State.Waiting.Reason
		case s.State.Terminated != nil:
			state = fmt.Sprintf("Exited(%d)", s.State.Terminated.ExitCode)
		case s.Ready:
			state = "Ready"
		}
		parts = append(parts, s.Name+"="+state)
	}
	for _, s := range pod.Status.VolumeStatuses {
		parts = append(parts, s.Name+"="+string(s.HostPhase))
	}
	return strings.Join(parts, " ")
}

func containerStatuses(pod *v1.Pod) []v1.ContainerStatus {
	return slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses, pod.Status.EphemeralContainerStatuses)
}

// status returns the attempt's entry in the pod's status, or nil.
func (p *podHistory) status(a *attempt) *v1.ContainerStatus {
	for _, statuses := range [][]v1.ContainerStatus{p.pod.Status.ContainerStatuses, p.pod.Status.InitContainerStatuses, p.pod.Status.EphemeralContainerStatuses} {
		for i := range statuses {
			if strings.HasSuffix(statuses[i].ContainerID, "://"+a.id) {
				return &statuses[i]
			}
		}
	}
	return nil
}

func (k *checker) statusRejected(pod string, err error) {
	// The error has only an index, but triage needs the names of the containers that it may be about.
	isOfRegularContainer := func(cause metav1.StatusCause) bool { return strings.HasPrefix(cause.Field, "status.containerStatuses") }
	if status, ok := errors.AsType[*apierrors.StatusError](err); ok && slices.ContainsFunc(status.ErrStatus.Details.Causes, isOfRegularContainer) {
		err = fmt.Errorf("%w; the stored status is %s", err, describeStatus(k.pods[pod].pod))
	}
	k.report(pod, "G5/StatusRejected", "the API server rejected the status: %v", err)
}

func (k *checker) callBegan(c *call) {
	k.observeAllocations()
	k.w.log(c.pod, "cri", "%s %s %s", c.method, c.subject, c.argument)
	k.recordEffect(c, c.argument)
	p := k.pods[c.pod]
	if p == nil {
		return
	}
	k.observeNeighbor(c)
	k.checkConcurrency(c)
	if c.method == "RunPodSandbox" {
		p.sandboxes++
		p.resetAt = time.Now()
	}
	// The kubelet creates no container until it has deleted all of them.
	if c.method == "CreateContainer" && p.mayRestartAll() && p.restartAllCause.reset {
		p.restartAllUntil = time.Now()
	}
	if a := k.attempts[c.container]; a != nil && c.method == "RemoveContainer" {
		a.deletedInEviction = k.mayBeEvicted(p)
		if p.mayRestartAll() {
			k.containerReset(c.container)
		}
		// The kubelet also deletes removed containers and earlier attempts without such a rule.
		if p.mayRestartAll() && !a.spec.removed && a == a.spec.last() {
			p.resetAt = time.Now()
		}
	}
	if a := k.attempts[c.container]; a != nil && c.isStop() {
		// With CRI-O, no stop may wait for another.
		if !k.w.trace.CRIO {
			p.recentStops = append(p.recentStops[max(len(p.recentStops)-stopSlots+1, 0):], time.Now())
		}
		if !a.isRunning() {
			needsRestart := !a.sandbox.isReady() || p.hasReasonToRestart(a)
			if needsRestart && !a.terminalStatusSeen {
				a.stoppedAfterExit = k.allows(exitBeforeStop)
			}
			return
		}
		if a.stopBeganAt.IsZero() {
			a.stopBeganAt, a.staleAtStop = time.Now(), a.isStale(p.allocated(), a.spec.Container)
			k.checkReasonToStop(p, a)
		}
		if c.method == preStop {
			k.checkPreStopOnce(p, a)
			a.preStopCalls++
		}
	}
}

func (k *checker) callReturned(c *call, err error) {
	if err != nil {
		k.w.log(c.pod, "cri", "%s %s failed: %v", c.method, c.subject, err)
	} else if time.Since(c.began) > time.Second || c.method == postStart || c.method == preStop {
		k.w.log(c.pod, "cri", "%s %s returned", c.method, c.subject)
	}
	// The kubelet does not always wait for a preStop hook.
	if c.method != preStop {
		k.recordEffect(c, fmt.Sprintf("returned success=%t", err == nil))
	}
	p := k.pods[c.pod]
	a := k.attempts[c.container]
	if p == nil {
		return
	}
	if c.began.Before(k.evictionsUntil) && time.Since(c.began) > promptBound {
		// An eviction waits for the sync that is in progress.
		k.evictionsUntil = latest(k.evictionsUntil, time.Now().Add(recoveryBound))
	}
	if c.method == "PullImage" {
		p.lastPulls[c.subject] = period{c.began, time.Now()}
	}
	if s := p.specs[c.subject]; s != nil && c.method == "CreateContainer" && err != nil {
		s.createFailedAt = time.Now()
	}
	switch {
	case c.method == "PullImage" && err != nil:
		p.pullFailures[c.subject] = period{cmp.Or(p.pullFailures[c.subject].first, time.Now()), time.Now()}
	case c.method == "PullImage" || c.method == "CreateContainer":
		// The kubelet has not yet seen that the sandbox is lost, which can end the pod.
		if k.w.runtime.readySandbox(p.name) == nil {
			break
		}
		// Only a call that began after the last allocation shows that the kubelet has acted on it.
		// Unless the pod is dynamic, no sync can see an allocation during a call.
		if n := len(p.allocations); n < 2 || !p.isDynamic() || !c.began.Before(p.allocations[n-2].replacedAt) {
			p.mayBeTerminal = p.mayBeTerminal && p.isComplete()
		}
	case a == nil:
	case c.method == "StartContainer" && err != nil:
		a.startInterrupted = true
		a.startFailed = true
	case c.method == "UpdateContainerResources" && err == nil:
		a.beforeResize = nil
		k.checkCharge(p)
	case c.method == postStart:
		a.postStartReturned = true
		a.postStartFailed = err != nil
		a.idleSince = time.Now()
	case c.method == preStop:
		a.preStopInterrupted = a.preStopInterrupted || errors.Is(err, errUnavailable)
	}
}

func (k *checker) containerCreated(c *container) {
	p := k.pods[c.pod()]
	if p == nil {
		return
	}
	s := p.specs[c.script.name]
	if s == nil {
		id := c.script.name
		isInSkipped := slices.ContainsFunc(p.skipped, func(pod *v1.Pod) bool { return findSpec(pod, id) != nil })
		mayHaveBeenAllocated := isInSkipped && !p.deferred.Has(id)
		if !p.gone && !mayHaveBeenAllocated {
			k.report(p.name, "Allocation/CreatedUnallocated", "%s was created, but pods/allocated never had it", c.id)
		}
		return
	}
	isNew := s.added && len(s.attempts) == 0
	if isNew && c.config.Metadata.Attempt > 0 && !k.mayMistakeForRestart(p, s) {
		k.report(p.name, "Lifecycle/InheritedRestartCount", "%s is a new container, but has restart count %d", c.id, c.config.Metadata.Attempt)
	}
	a := &attempt{container: c, spec: s, postStartReturned: !hasHook(s.Container, postStart)}
	s.attempts = append(s.attempts, a)
	k.attempts[c] = a
}

// mayMistakeForRestart returns true if a removed container with the same name vanished while the
// kubelet was down. Only the API status is left of it, which does not identify the container.
func (k *checker) mayMistakeForRestart(p *podHistory, s *specHistory) bool {
	for _, a := range k.attempts {
		if a.pod() != p.name || a.name() != s.Name {
			continue
		}
		hasVanished := a.deletedExternally && a.finishedAt.Before(k.kubeletStartedAt)
		if hasVanished && p.status(a) != nil {
			return true
		}
	}
	return false
}

func (k *checker) containerStarted(c *container) {
	if a := k.attempts[c]; a != nil {
		k.checkStart(k.pods[c.pod()], a)
		k.checkVolumesAtStart(k.pods[c.pod()], a)
		k.checkLogDiscarded(k.pods[c.pod()], a)
		k.checkCharge(k.pods[c.pod()])
	}
}

func (k *checker) containerReset(c *container) {
	if a := k.attempts[c]; a != nil {
		a.reset = true
	}
}

func (k *checker) containerResized(c *container, old limits) {
	if a := k.attempts[c]; a != nil && c.isRunning() {
		k.checkWithinAllocation(k.pods[c.pod()], a, old, time.Now())
		if k.allows(unconfirmedResize) {
			a.beforeResize = cmp.Or(a.beforeResize, &old)
		}
	}
}

func (k *checker) podCgroupChanged(pod string) {
	k.observeAllocations()
	k.checkCharge(k.pods[pod])
}

func (k *checker) containerSignaled(c *container) {
	if a := k.attempts[c]; a != nil {
		k.checkSignal(k.pods[c.pod()], a)
	}
}

func (k *checker) containerKilled(c *container) {
	k.w.log(c.pod(), "runtime", "SIGKILL to %s", c.id)
	if a := k.attempts[c]; a != nil {
		k.checkKill(k.pods[c.pod()], a)
	}
}

func (k *checker) containerExited(c *container) {
	k.w.log(c.pod(), "runtime", "%s exited with %d", c.id, c.exitCode)
	p := k.pods[c.pod()]
	if p == nil {
		return
	}
	p.mayBeTerminal = p.mayBeTerminal || p.isComplete()
	a := k.attempts[c]
	if a == nil {
		return
	}
	if !a.spec.removed && a.spec.restartsAll(c.exitCode) {
		p.restartAllUntil = time.Now().Add(recoveryBound)
		p.restartAllCause = a
	}
	needsStop := !a.sandbox.isReady() || a.failedLiveness
	mayWaitForStopSlot := a.stopBeganAt.IsZero() && p.stopDelay() > 0
	if needsStop && mayWaitForStopSlot {
		// See docs/reference/guarantees.md#termination. If the kubelet crashes, the runtime never sees
		// the delayed stop.
		a.stoppedAfterExit = true
	}
}

func (k *checker) probeFailed(c *container, probe string) {
	a := k.attempts[c]
	if a == nil || probe != liveness {
		return
	}
	a.livenessIsCached = true
	if !a.failedLiveness {
		k.w.log(c.pod(), "cri", "%s probe of %s failed", probe, c.id)
		a.failedLiveness = true
		k.causeAt = time.Now()
		p := k.pods[c.pod()]
		p.mayBeTerminal = p.mayBeTerminal || p.isComplete()
	}
}

func (k *checker) sandboxLost(pod string) {
	p := k.pods[pod]
	p.sandboxLostAt = time.Now()
	// The kubelet does not create another sandbox for a pod that runs once.
	p.mayBeTerminal = p.mayBeTerminal || p.pod.Spec.RestartPolicy != v1.RestartPolicyAlways
}

func (k *checker) disrupted(duration time.Duration) {
	k.disruptedUntil = latest(k.disruptedUntil, time.Now().Add(duration))
}

func (k *checker) memoryPressureBegan(duration time.Duration) {
	k.evictionsUntil = time.Now().Add(duration + recoveryBound)
}

func (k *checker) kubeletCrashed() {
	for _, a := range k.attempts {
		a.startInterrupted = true
		a.livenessIsCached = false
		a.wasAbandoned = a.mayBeAbandoned()
		a.clients = 0
		p := k.pods[a.pod()]
		mayInterruptEviction := k.mayBeEvicted(p) && !podutil.IsPodTerminal(p.pod)
		if a.deletedInEviction && mayInterruptEviction {
			a.lostInEviction = k.allows(interruptedEviction)
		}
		// The kubelet checkpoints a stop only if the container was removed.
		a.preStopInterrupted = a.preStopInterrupted || !a.spec.removed
		status := podutil.GetExistingContainerStatus(containerStatuses(p.pod), a.spec.Name)
		a.knownUnready = a.spec.ReadinessProbe != nil && !status.Ready && a.failingProbes.Has(readiness)
	}
}

func (k *checker) kubeletStarted() {
	k.w.log("", "kubelet", "started")
	k.kubeletStartedAt = time.Now()
	k.subscriptions = 0
	for _, a := range k.attempts {
		a.idleSince = time.Now()
		if time.Since(a.startedAt) <= 10*time.Second && k.allows(readyAfterKubeletRestart) {
			a.knownUnready = false
		}
	}
}

func latest(times ...time.Time) time.Time {
	return slices.MaxFunc(times, time.Time.Compare)
}
