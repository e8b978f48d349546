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

package container

import (
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/kubernetes/pkg/kubelet/operations"
)

type (
	// Operations tracks the operations on the containers of one pod.
	Operations = operations.Tracker[*ContainerOperation]
	// Operation is a tracked ContainerOperation.
	Operation = operations.Operation[*ContainerOperation]
)

// ContainerOperation describes the start, stop or deletion of a container.
type ContainerOperation struct {
	// Action is StartContainer, KillContainer or RemoveContainer.
	Action SyncAction
	Name   string
	// ContainerID is the runtime container to stop, or the newest one to delete. For a start, it is
	// the previous attempt, if there is one.
	ContainerID ContainerID

	// Container is the spec of the container to start or stop. It is nil for a removed container.
	Container *v1.Container
	// Generation identifies an allocated container among those with the same name.
	Generation int64
	// Temporary is true if the container is temporary, or was until its removal.
	Temporary bool
	// SandboxID is the sandbox to start the container in.
	SandboxID string
	// Resources is what the container holds once it starts. It is nil for an ephemeral container.
	Resources *v1.ResourceRequirements

	// RetryDelay is the time until a start is retried if it cannot create its container. It is zero
	// unless this is the first start of an added container.
	RetryDelay time.Duration

	// Pulling is true while the start of a temporary container waits for a slow image pull.
	Pulling atomic.Bool

	// Result must not be read while the operation is in progress.
	Result *SyncResult
}

// HasOperation returns true if the named container has an operation in progress.
func (podStatus *PodStatus) HasOperation(name string) bool {
	return podStatus.Operations.Get(name).InProgress()
}

// IsPulling returns true if the named container is temporary, and waits for a slow image pull.
func (podStatus *PodStatus) IsPulling(name string) bool {
	op := podStatus.Operations.Get(name)
	return op.InProgress() && op.Value.Pulling.Load()
}

// IsStarting returns true if the runtime container belongs to a start that is in progress, or whose
// postStart hook was canceled. Such a container may be running, but must not be reported as such.
func (podStatus *PodStatus) IsStarting(s *Status) bool {
	op := podStatus.Operations.Get(s.Name)
	if op == nil || op.Value.Action != StartContainer || s.State == ContainerStateExited {
		return false
	}
	if op.InProgress() {
		return true
	}
	if !op.IsCanceled() {
		return false
	}
	// A canceled start can leave its container running without a completed hook.
	lifecycle := op.Value.Container.Lifecycle
	return lifecycle != nil && lifecycle.PostStart != nil
}

// MayBeRunning returns true if the runtime container is running, or if its state is unknown and the
// kubelet has not stopped it yet.
func (podStatus *PodStatus) MayBeRunning(s *Status) bool {
	if s.State != ContainerStateUnknown {
		return s.State == ContainerStateRunning
	}
	op := podStatus.Operations.Get(s.Name)
	if op == nil || op.Value.ContainerID != s.ID {
		return true
	}
	// A start or a deletion only follows a successful stop.
	if op.Value.Action != KillContainer {
		return false
	}
	return op.InProgress() || op.Value.Result.Error != nil
}
