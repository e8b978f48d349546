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
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/types"

	"dynamic-containers/client/dynamiccontainers"
)

// Status is the state of the whole upgrade.
type Status struct {
	// Pods are in the order of their upgrades.
	Pods []Progress
	// Done is true if no step is left. Err is then nil if every running pod has the new container.
	Done bool
	// Err is the first reason to begin no further upgrade.
	Err error
	// Warnings only grows, and has no duplicates.
	Warnings []string

	// blockedSince is the last time at which there was progress.
	blockedSince time.Time
	hasUpdated   bool
	// deleted is the name of the last pod that was deleted during or after its upgrade.
	deleted string
}

// observation is what the planner knows about the cluster. The pods include the effect of all
// earlier steps.
type observation struct {
	now  time.Time
	pods []*v1.Pod
	// neighbors are the other pods in the namespace, which matter only for budgets.
	neighbors []*v1.Pod
	workload  Workload
	budgets   []*policyv1.PodDisruptionBudget
	services  []*v1.Service
	slices    []*discoveryv1.EndpointSlice
	// interruption is set after the user has interrupted the command.
	interruption error
	// result is that of the previous step. It is nil if that step must be planned again.
	result *result
}

// step is an update of the pod, or dry runs of updates. An update fails if the pod has changed.
type step struct {
	pod, updated *v1.Pod
	checks       []check
}

// result is the API server's answer to a step.
type result struct {
	step *step
	// err is a rejection. admitted has the pods that the dry runs before that rejection returned.
	err      error
	admitted []*v1.Pod
	// hasExemptions is true if the pod's node supports exemptions from pod readiness. isExempt is
	// true if the kubelet exempts the old container. Both are set only for dry runs.
	hasExemptions, isExempt bool
}

// rollout holds the inputs and the result of one call of plan.
type rollout struct {
	request   *Request
	observed  *observation
	endpoints *endpoints
	upgrades  []*upgrade
	status    Status
}

// plan returns the new status, and the next step or nil. It does not modify its arguments.
func plan(request *Request, last Status, observed *observation) (Status, *step) {
	r := &rollout{request: request, observed: observed, endpoints: indexEndpoints(observed.services, observed.slices), status: last}
	r.halt(observed.interruption)
	r.noteLostPods(last)
	r.selectPods(last)
	for _, u := range r.upgrades {
		u.assess()
	}
	r.noteFailures()
	next := r.next()
	r.noteFailures()
	if next != nil {
		r.status.blockedSince = observed.now
		r.status.hasUpdated = last.hasUpdated || next.updated != nil
	}
	if r.status.Done {
		r.halt(r.incomplete())
	}
	return r.status, next
}

// halt keeps further upgrades from beginning, unless err is nil.
func (r *rollout) halt(err error) {
	r.status.Err = cmp.Or(r.status.Err, err)
}

func (r *rollout) isHalted() bool {
	return r.status.Err != nil
}

func (r *rollout) warn(warnings []string) {
	for _, warning := range warnings {
		if !slices.Contains(r.status.Warnings, warning) {
			r.status.Warnings = append(slices.Clip(r.status.Warnings), warning)
		}
	}
}

// noteLostPods handles the pods that have failed or were deleted during or after their upgrade.
func (r *rollout) noteLostPods(last Status) {
	pods := map[types.UID]*v1.Pod{}
	for _, pod := range r.observed.pods {
		pods[pod.UID] = pod
	}
	for _, p := range last.Pods {
		if !p.State.InProgress() && p.State != Upgraded {
			continue
		}
		if pod := pods[p.Pod.UID]; pod != nil && pod.DeletionTimestamp == nil {
			if pod.Status.Phase == v1.PodFailed {
				r.halt(fmt.Errorf("pod %s has failed during or after its upgrade", pod.Name))
			}
			continue
		}
		// Scaling and evictions also delete pods, and the rollout continues with the others.
		r.status.deleted = p.Pod.Name
		if risk := dynamiccontainers.FindDeletionRisk(p.Pod, effects(true)); risk != nil {
			r.halt(fmt.Errorf("pod %s was deleted during or after its upgrade: %s", p.Pod.Name, risk.Reason))
		}
	}
}

// selectPods matches the observed pods with their progress. Like the StatefulSet controller, it
// starts with the highest ordinal.
func (r *rollout) selectPods(last Status) {
	progress := map[types.UID]Progress{}
	for _, p := range last.Pods {
		progress[p.Pod.UID] = p
	}
	r.status.Pods = nil
	for _, pod := range r.observed.pods {
		if !isComplete(pod) {
			p := progress[pod.UID]
			p.Pod = pod
			r.status.Pods = append(r.status.Pods, p)
		}
	}
	ordinal := func(p Progress) int {
		index, _ := strconv.Atoi(p.Pod.Labels[appsv1.PodIndexLabel])
		return index
	}
	slices.SortFunc(r.status.Pods, func(a, b Progress) int {
		return cmp.Or(cmp.Compare(ordinal(b), ordinal(a)), cmp.Compare(a.Pod.Name, b.Pod.Name))
	})
	for i := range r.status.Pods {
		p := &r.status.Pods[i]
		r.upgrades = append(r.upgrades, &upgrade{request: r.request, rollout: r, now: r.observed.now, pod: p.Pod, record: readRecord(p.Pod), progress: p})
	}
}

// isComplete returns true if the pod has terminated, or if the kubelet only has to stop its
// sidecars.
func isComplete(pod *v1.Pod) bool {
	return pod.Status.Phase == v1.PodFailed || pod.Status.Phase == v1.PodSucceeded ||
		!slices.ContainsFunc(pod.Spec.Containers, func(c v1.Container) bool { return !hasSucceeded(pod, &c) })
}

func (r *rollout) noteFailures() {
	for _, u := range r.upgrades {
		if u.progress.State == Failed || u.progress.failure != "" {
			r.halt(fmt.Errorf("the upgrade of pod %s failed", u.pod.Name))
		}
	}
}

// next returns the most urgent step.
func (r *rollout) next() *step {
	inProgress := 0
	var waiting []*upgrade
	for _, u := range r.upgrades {
		if u.progress.State.InProgress() {
			if updated := u.proceed(); updated != nil {
				return &step{pod: u.pod, updated: updated}
			}
		}
		if u.progress.State.InProgress() {
			inProgress++
		} else if u.progress.State == Waiting {
			waiting = append(waiting, u)
		}
	}
	r.noteFailures()
	if !r.isHalted() {
		if next := r.preflight(waiting); next != nil {
			return next
		}
	}
	if r.request.DryRun && !r.isHalted() {
		for _, u := range waiting {
			u.preview()
		}
	}
	if r.request.DryRun || r.isHalted() {
		waiting = nil
	}
	if inProgress > 0 || r.status.blockedSince.IsZero() {
		r.status.blockedSince = r.observed.now
	}
	r.status.Done = inProgress == 0 && len(waiting) == 0
	if len(waiting) == 0 || inProgress >= r.request.MaxConcurrency {
		return nil
	}
	return r.beginNext(waiting, inProgress)
}

// preflight returns the steps that precede the upgrade of any waiting pod, or nil if none is left.
func (r *rollout) preflight(waiting []*upgrade) *step {
	for _, u := range waiting {
		if updated := u.cleanUp(); updated != nil {
			return &step{pod: u.pod, updated: updated}
		}
		if target := u.progress.target; target != nil && u.progress.checked == nil {
			return &step{pod: u.pod, checks: u.checks(target)}
		}
	}
	// Later, the upgrade itself changes the endpoints and the budgets.
	if r.status.hasUpdated {
		return nil
	}
	for _, u := range waiting {
		if target := u.progress.target; target != nil {
			r.warn(u.warnings(target))
			r.halt(u.budgetError())
		}
	}
	return nil
}

// beginNext returns the first update of a waiting pod, or nil if all of them must wait.
func (r *rollout) beginNext(waiting []*upgrade, inProgress int) *step {
	// A pod that already has the new container must prove it before another pod gets it.
	for _, u := range waiting {
		if u.progress.target == nil && u.record == nil {
			r.haltIfBlocked(u, u.verificationTime(u.request.New))
			return nil
		}
	}
	// A bad version must fail in a replica before it reaches a pod that cannot be drained.
	var replaceable, needed []*upgrade
	for _, u := range waiting {
		if r.endpoints.isNeeded(u.pod) {
			needed = append(needed, u)
		} else {
			replaceable = append(replaceable, u)
		}
	}
	for _, u := range slices.Concat(replaceable, needed) {
		if u.blocker() != "" {
			continue
		}
		if u.record != nil {
			return &step{pod: u.pod, updated: u.takeOver()}
		}
		r.warn(u.warnings(u.progress.target))
		return &step{pod: u.pod, updated: u.begin(u.progress.target)}
	}
	if inProgress == 0 {
		waiting[0].progress.Message = "waiting, because " + waiting[0].blocker()
		r.haltIfBlocked(waiting[0], r.observed.workload.MinReady)
	}
	return nil
}

// haltIfBlocked halts if nothing has happened for the timeout, plus the time that the waiting pod
// can take although nothing is wrong.
func (r *rollout) haltIfBlocked(u *upgrade, expected time.Duration) {
	if timeout := r.request.Timeout; timeout > 0 && r.observed.now.Sub(r.status.blockedSince) > timeout+expected {
		r.halt(fmt.Errorf("pod %s: %w", u.pod.Name, u.timeoutError()))
	}
}

// incomplete returns an error unless every running pod has the new container (U4).
func (r *rollout) incomplete() error {
	skipped, done := 0, 0
	for _, u := range r.upgrades {
		if u.progress.State != Skipped {
			done++
		} else if dynamiccontainers.AcceptsUpdates(u.pod) {
			skipped++
		}
	}
	switch {
	case done > 0 && skipped > 0:
		return fmt.Errorf("%d of the running pods cannot be upgraded", skipped)
	case done > 0:
		return nil
	case r.status.deleted != "":
		return fmt.Errorf("pod %s was deleted during or after its upgrade", r.status.deleted)
	case skipped == 0 && r.status.hasUpdated:
		// The pods have completed meanwhile.
		return nil
	}
	return errors.New("no pod can be upgraded")
}
