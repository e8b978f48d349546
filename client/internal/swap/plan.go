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

	// blockedSince is the last time at which there was progress.
	blockedSince time.Time
	hasUpdated   bool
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
	*Request
	*observation
	status    Status
	upgrades  []*upgrade
	endpoints map[types.UID][]endpoint
}

// plan returns the new status, and the next step or nil. It does not modify its arguments.
func plan(request *Request, last Status, observed *observation) (Status, *step) {
	r := &rollout{Request: request, observation: observed, status: last, endpoints: map[types.UID][]endpoint{}}
	r.status.Err = cmp.Or(last.Err, observed.interruption)
	r.indexEndpoints()
	r.selectPods(last)
	for _, u := range r.upgrades {
		u.assess()
	}
	r.noteFailures()
	next := r.next()
	r.noteFailures()
	if next != nil {
		r.status.blockedSince, r.status.hasUpdated = r.now, last.hasUpdated || next.updated != nil
	}
	if r.status.Done && r.status.Err == nil {
		r.status.Err = r.incomplete()
	}
	return r.status, next
}

// selectPods matches the observed pods with their progress. Like the StatefulSet controller, it
// starts with the highest ordinal.
func (r *rollout) selectPods(last Status) {
	progress := map[types.UID]Progress{}
	for _, p := range last.Pods {
		progress[p.Pod.UID] = p
	}
	r.status.Pods = nil
	for _, pod := range r.pods {
		p := progress[pod.UID]
		if pod.Status.Phase == v1.PodFailed && pod.DeletionTimestamp == nil && (p.State == Upgrading || p.State == Upgraded) {
			r.status.Err = cmp.Or(r.status.Err, fmt.Errorf("pod %s has failed during or after its upgrade", pod.Name))
		}
		if !isComplete(pod) {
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
		r.upgrades = append(r.upgrades, &upgrade{rollout: r, Progress: p, record: readRecord(p.Pod)})
	}
}

// isComplete returns true if the pod has terminated, or if the kubelet only has to stop its
// sidecars.
func isComplete(pod *v1.Pod) bool {
	return pod.Status.Phase == v1.PodFailed || pod.Status.Phase == v1.PodSucceeded ||
		!slices.ContainsFunc(pod.Spec.Containers, func(c v1.Container) bool { return !hasCompleted(pod, &c) })
}

func (r *rollout) noteFailures() {
	for _, u := range r.upgrades {
		if r.status.Err == nil && (u.State == Failed || u.outcome == Failed) {
			r.status.Err = fmt.Errorf("the upgrade of pod %s failed", u.Pod.Name)
		}
	}
}

func (r *rollout) isHalted() bool {
	return r.status.Err != nil
}

// next returns the most urgent step.
func (r *rollout) next() *step {
	inProgress := 0
	var waiting []*upgrade
	for _, u := range r.upgrades {
		if u.State == Upgrading && u.record != nil {
			if updated := u.proceed(); updated != nil {
				return &step{pod: u.Pod, updated: updated}
			}
		}
		if u.State == Upgrading {
			inProgress++
		} else if u.State == Waiting && !r.isHalted() {
			waiting = append(waiting, u)
		}
	}
	// Check all pods before the first change.
	for _, u := range waiting {
		// prune leaves the annotation behind, and a user can delete it and leave the placeholders.
		if u.record == nil && !r.DryRun && (u.Pod.Annotations[recordAnnotation] != "" || findFunc(u.Pod, isPlaceholder) != nil) {
			return &step{pod: u.Pod, updated: u.edit().clear()}
		}
		if u.target != nil && u.checked == nil {
			return &step{pod: u.Pod, checks: u.checks(u.target)}
		}
	}
	if r.DryRun {
		for _, u := range waiting {
			u.preview()
		}
		waiting = nil
	}
	if inProgress > 0 || r.status.blockedSince.IsZero() {
		r.status.blockedSince = r.now
	}
	r.status.Done = inProgress == 0 && len(waiting) == 0
	if len(waiting) == 0 || inProgress >= r.MaxConcurrency {
		return nil
	}

	// A pod that already has the new container must prove it before another pod gets it.
	first := slices.IndexFunc(waiting, func(u *upgrade) bool { return u.target == nil })
	if first < 0 {
		for _, u := range waiting {
			if u.blocker() == "" {
				return &step{pod: u.Pod, updated: u.begin(u.target)}
			}
		}
		if first = 0; inProgress == 0 {
			waiting[0].Message = "waiting, because " + waiting[0].blocker()
		}
	}
	u := waiting[first]
	if r.Timeout > 0 && r.now.Sub(r.status.blockedSince) > r.Timeout+u.settlingTime() {
		r.status.Err = fmt.Errorf("pod %s: %w", u.Pod.Name, u.timeoutError())
	}
	return nil
}

// settlingTime returns how long a waiting pod can be blocked although nothing is wrong.
func (u *upgrade) settlingTime() time.Duration {
	if u.target == nil {
		return max(u.verificationTime(u.New), lease)
	}
	return u.workload.MinReady
}

// incomplete returns an error unless every running pod has the new container (U4).
func (r *rollout) incomplete() error {
	skipped, others := 0, 0
	for _, u := range r.upgrades {
		if u.State != Skipped {
			others++
		} else if dynamiccontainers.AcceptsUpdates(u.Pod) {
			skipped++
		}
	}
	if others == 0 && (skipped > 0 || !r.status.hasUpdated) {
		return errors.New("no pod can be upgraded")
	} else if skipped > 0 {
		return fmt.Errorf("%d of the running pods cannot be upgraded", skipped)
	}
	return nil
}
