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
	"maps"
	"slices"
	"time"

	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// Some rules say what must happen, and by when. Each periodic check lists the work that the kubelet
// could do at that moment. A rule is violated if an item stays listed for too long.

const (
	checkPeriod = time.Second
	// recoveryBound is the time in other pods, and after a failed call. It covers one periodic sync.
	recoveryBound = 2 * time.Minute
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
	if p.mayBeTerminal && slices.ContainsFunc(specs, func(s *specHistory) bool { return k.outlivesCompletion(p, s) }) {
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

// outlivesCompletion returns true if the container shows that the kubelet has not seen the pod
// complete. Otherwise, the kubelet would have stopped a container that it has started since then.
func (k *checker) outlivesCompletion(p *podHistory, s *specHistory) bool {
	a := s.running()
	if a == nil || s.kind != podutil.Containers {
		return false
	}
	// A temporary container can have started long before the pod completed.
	if !decidesPhase(p.allocated(), s.Container) {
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
	// The kubelet can treat a dynamically updated pod as dynamic, even if it has never allocated
	// the addition.
	if !p.isDynamicallyUpdated || s.removed {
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
