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
// U1 to U6 are in docs/reference/kubectl-dynamic.md.
//
// The package works like a controller. The pure function plan chooses the next step from what it
// observes, and Run performs that step. Each pod records the phase of its own upgrade, so resuming
// after an interruption needs no code of its own.
package swap

import (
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
	// MinReady is a minimum for the time that a pod must stay healthy.
	MinReady time.Duration
	// DrainDelay is the time that proxies need to follow an EndpointSlice.
	DrainDelay time.Duration

	PlaceholderImage string
	SkipPlaceholders []string
	// AllowPreemption allows raising the requests of a critical pod.
	AllowPreemption bool
	// DryRun ends the upgrade after the checks.
	DryRun bool
}

// Workload describes the controller of the pods. The zero value stands for no controller.
type Workload struct {
	Replicas int
	MinReady time.Duration
}

// State says how far the upgrade of a pod is.
type State string

const (
	// Waiting means that the upgrade has not begun.
	Waiting State = "not started"
	// Upgrading means that the upgrade or its rollback is in progress.
	Upgrading State = "in progress"
	// Upgraded means that the pod has the new container and was healthy with it.
	Upgraded State = "upgraded"
	// Unchanged means that the pod already had the requested container.
	Unchanged State = "unchanged"
	// Skipped means that the pod cannot be upgraded.
	Skipped State = "skipped"
	// Failed means that the new container has failed. No further upgrade begins.
	Failed State = "failed"
)

// Progress is the state of one pod. It holds nothing that a later run needs.
type Progress struct {
	Pod   *v1.Pod
	State State
	// Message says what the pod waits for, or explains its final state. It can contain text from the
	// pod.
	Message string
	// Preview is the pod as it would be after the upgrade. Only a dry run sets it.
	Preview *v1.Pod

	// target is the container to upgrade in a waiting pod, as of the resource version in assessed.
	target   *v1.Container
	assessed string
	// checked is the result of the dry runs, or nil.
	checked *result
	// rejection is the error of the last update, and rejections counts consecutive ones.
	rejection  error
	rejections int
	// outcome, reason and note become State and Message after the pod is back in service.
	outcome      State
	reason, note string
	wasReady     bool

	// stage names the current wait, which began at since.
	stage                          string
	since, readySince, stableSince time.Time
	// attempts has the runtime container ID of each container that must stay ready, including the
	// upgraded one.
	attempts   map[string]string
	upgraded   string
	mayBeStale bool
}
