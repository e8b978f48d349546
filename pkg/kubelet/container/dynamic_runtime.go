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
	"context"
	"errors"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/kubernetes/pkg/kubelet/util/format"
)

// ErrPodStopping is the reason for canceling the operations of a pod whose containers are all about
// to be killed.
var ErrPodStopping = errors.New("all containers of the pod are being stopped")

// DynamicRuntime is implemented by runtimes that can add containers to and remove containers from
// running pods.
type DynamicRuntime interface {
	// PreparePodSync applies a dynamic pod's allocation to everything that the pod's status depends
	// on, so a sync calls it before it generates that status. It cancels stale starts, updates the
	// held resources and the pod cgroup, and sets the fields of podStatus that depend on them.
	// reported is the pod's last API status.
	PreparePodSync(ctx context.Context, pod *v1.Pod, podStatus *PodStatus, reported *v1.PodStatus) SyncPlan
	// CancelStarts cancels the pod's starts, and blocks until none of them can start a container
	// anymore. It returns the running containers and the sandboxes, for the caller to kill.
	CancelStarts(ctx context.Context, podStatus *PodStatus) Pod
	// GetHeldResources returns the resources that a dynamic pod holds, as a spec with only Containers
	// and Resources set. A regular container or a sidecar holds resources from its first start until
	// it completes, or until it is removed and has stopped. Each container has only Name and Resources
	// set.
	GetHeldResources(pod *v1.Pod) v1.PodSpec
	// EnsureLogDiscarded makes the runtime discard the output of a running container whose log was
	// discarded at its start, even if the runtime has restarted since. If the runtime is available
	// and that fails, the error matches ErrOutputLogged.
	EnsureLogDiscarded(ctx context.Context, id ContainerID) error
}

// SyncPlan is the result of PreparePodSync, for the rest of the same sync.
type SyncPlan struct {
	// PodToActuate is the pod to pass to Runtime.SyncPod: the allocated pod, without the upward
	// resizes that must wait until other containers release resources or the pod cgroup has grown.
	PodToActuate *v1.Pod
	// PodCgroupError is the error from updating the pod cgroup. It does not end the sync, because
	// stopping containers may be what lets the next update succeed. It counts as a failed resize.
	PodCgroupError error
}

// AddPodCgroupError adds PodCgroupError, if any, to the result of Runtime.SyncPod. The error comes
// first, because results are in the order of their actions.
func (p SyncPlan) AddPodCgroupError(result *PodSyncResult) {
	if p.PodCgroupError == nil {
		return
	}
	resize := NewSyncResult(ResizePodInPlace, format.Pod(p.PodToActuate))
	resize.Fail(ErrResizePodInPlace, p.PodCgroupError.Error())
	result.SyncResults = slices.Insert(result.SyncResults, 0, resize)
}
