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

// Package swap upgrades a container in running pods, as safely as a rolling update. The guarantees
// U1 to U7 are in docs/tasks/swap.md.
//
// The package works like a controller. The pure function plan chooses the next step from what it
// observes, and Run performs that step. Each pod records the state of its own upgrade, so resuming
// after an interruption needs no code of its own.
package swap

import (
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
)

// Method is a way to upgrade a container.
type Method string

const (
	// Restart changes the container's image, so that the kubelet restarts the container.
	Restart Method = "Restart"
	// Overlap removes the old container after the new container is ready.
	Overlap Method = "Overlap"
	// Replace adds the new container after the old container has terminated.
	Replace Method = "Replace"
)

// Request describes an upgrade.
type Request struct {
	Method Method
	// Old and New are container names. For Restart, they are equal.
	Old, New string
	// Define changes a copy of the old container into the new container, except for its name. Applying
	// it twice must have the same result. Define is nil if only the name changes.
	Define func(*v1.Container)
	// Volumes are added together with the new container.
	Volumes []v1.Volume

	// MaxConcurrency limits both the pods in progress and the unavailable pods.
	MaxConcurrency int
	// Timeout limits each wait. Zero means no limit.
	Timeout time.Duration
	// MinReady is how long a pod must stay healthy under traffic. Zero derives that time from the
	// liveness probes and the workload.
	MinReady time.Duration
	// ReadyTimeout is how long the new container can take to become ready after the old one has
	// terminated. Zero derives that time from the liveness probes that depend on the container.
	ReadyTimeout time.Duration
	// DrainDelay is the time that proxies need to follow an EndpointSlice.
	DrainDelay time.Duration

	PlaceholderImage string
	SkipPlaceholders []string
	// AllowPreemption allows raising the requests of a critical pod.
	AllowPreemption bool
	// AllowSharedStorage lets both containers write to the same persistent storage at once.
	AllowSharedStorage bool
	// IgnoreBudgets takes a pod out of service even if a PodDisruptionBudget allows no disruption.
	IgnoreBudgets bool
	// Retain leaves the statuses and logs of removed containers to the kubelet's retention.
	Retain bool
	// DryRun ends the upgrade after the checks.
	DryRun bool
}

// define returns the new container.
func (r *Request) define(name string, old *v1.Container) *v1.Container {
	c := copyAs(r.New, old)
	if r.Define != nil {
		r.Define(c)
	}
	return copyAs(name, c)
}

// id identifies the request by its result for the old container.
func (r *Request) id(old *v1.Container) string {
	return digest(r.Method, r.Old, r.New, definition(r.define(r.New, old), r.Volumes))
}

// Workload describes the controller of the pods. The zero value stands for no controller.
type Workload struct {
	Replicas int
	MinReady time.Duration
}

// State says how far the upgrade of a pod is. A pod skips the states that it does not need, such as
// Draining if no Service and no PodDisruptionBudget selects it.
//
//	Waiting -> Preparing -> Draining -> Stopping -> Starting -> Probing -> Verifying -> Upgraded
//	              |            |           |           |           |           |
//	              +-----+------+           +-----------+-----+-----+-----------+
//	                    | withdrawal                         | rollback
//	                    v                                    v
//	                Returning <- Restoring <- RollbackStopping <- RollbackDraining
//	                    |
//	                    +-> Failed, Skipped or Waiting
//
// While the upgrade is in progress, the pod's record has the state.
type State string

const (
	// Waiting means that the upgrade has not begun.
	Waiting State = "Waiting"

	// Preparing waits for the image pull or, in an Overlap, for the new container.
	Preparing State = "Preparing"
	// Draining waits until the Services and the budgets have stopped counting on the pod.
	Draining State = "Draining"
	// Stopping waits until the old container has terminated.
	Stopping State = "Stopping"
	// Starting waits until the new container is ready.
	Starting State = "Starting"
	// Probing keeps the pod drained for as long as its readiness probes need to fail.
	Probing State = "Probing"
	// Verifying waits until the pod has stayed healthy under traffic.
	Verifying State = "Verifying"

	// RollbackDraining takes the pod out of its Services again.
	RollbackDraining State = "RollbackDraining"
	// RollbackStopping waits until the new container has terminated.
	RollbackStopping State = "RollbackStopping"
	// Restoring waits until the restored container is ready.
	Restoring State = "Restoring"
	// Returning waits until a pod that has its old container is back in service.
	Returning State = "Returning"

	// Upgraded means that the pod has the new container and was healthy with it.
	Upgraded State = "Upgraded"
	// Unchanged means that the pod already had the requested container.
	Unchanged State = "Unchanged"
	// Skipped means that the pod cannot be upgraded.
	Skipped State = "Skipped"
	// Failed means that the upgrade has failed. No further upgrade begins.
	Failed State = "Failed"
)

// InProgress returns true during the upgrade of a pod, and during its withdrawal or rollback.
func (s State) InProgress() bool {
	return s.canWithdraw() || s.canRollBack() || s.isReverting()
}

// canWithdraw returns true while the old container is untouched.
func (s State) canWithdraw() bool {
	return s == Preparing || s == Draining
}

// canRollBack returns true from the stop of the old container to the end of the verification.
func (s State) canRollBack() bool {
	return slices.Contains([]State{Stopping, Starting, Probing, Verifying}, s)
}

func (s State) isReverting() bool {
	return slices.Contains([]State{RollbackDraining, RollbackStopping, Restoring, Returning}, s)
}

// Progress is what one run knows about a pod. It holds nothing that a later run needs. The timers
// are only here, so a resumed run repeats its current state from the beginning.
type Progress struct {
	Pod   *v1.Pod
	State State
	// Message says what the pod waits for, or explains its final state. It can contain text from the
	// pod.
	Message string
	// Preview is the pod as it would be after the upgrade. Only a dry run sets it.
	Preview *v1.Pod

	// since is when the pod entered its state.
	since time.Time
	// goal is what the state waits for, such as a healthy pod.
	goal stopwatch
	// configError begins with the first CreateContainerConfigError of the state.
	configError stopwatch

	// target is the container to upgrade in a waiting pod, as of the resource version in assessed.
	target   *v1.Container
	assessed string
	// checked is the result of the dry runs, or nil.
	checked *result
	// copiesResources is true after admission has denied the smallest placeholders.
	copiesResources bool
	// throttling is the message of a waiting pod while etcd's quota causes rejections, which throttled
	// measures.
	throttling string
	throttled  stopwatch
	// skipReason keeps the pod Skipped for the rest of the run.
	skipReason string

	// lastRecord is the last record of this command that the pod had.
	lastRecord *record
	// rejection is the error of the last update, and rejections counts consecutive ones.
	rejection  error
	rejections int
	// failure is the cause of the rollback. The update that begins the rollback can take several
	// attempts, and the symptom can disappear meanwhile.
	failure string

	// upgraded is the name of the new container after its verification. attempts then has the
	// runtime container ID of each container that must stay ready for the rest of the run.
	upgraded string
	attempts map[string]string
}

// stopwatch measures for how long a condition has been true without interruption.
type stopwatch struct {
	since time.Time
}

func (s *stopwatch) observe(condition bool, now time.Time) {
	if !condition {
		s.since = time.Time{}
	} else if s.since.IsZero() {
		s.since = now
	}
}

func (s *stopwatch) hasReached(duration time.Duration, now time.Time) bool {
	return !s.since.IsZero() && now.Sub(s.since) >= duration
}
