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

	v1 "k8s.io/api/core/v1"
)

// ErrPodStopping is the reason for canceling the operations of a pod whose containers are all about
// to be killed.
var ErrPodStopping = errors.New("all containers of the pod are being stopped")

// DynamicRuntime is implemented by runtimes that can add containers to and remove containers from
// running pods.
type DynamicRuntime interface {
	// PreparePodSync applies a dynamic pod's allocation to everything that the pod's status depends
	// on. It cancels stale starts, updates the held resources and the pod cgroup, and stores its
	// results in podStatus. reported is the pod's last API status.
	PreparePodSync(ctx context.Context, pod *v1.Pod, podStatus *PodStatus, reported *v1.PodStatus)
	// CancelStarts cancels the pod's starts, and blocks until none of them can start a container
	// anymore. It returns the running containers and the sandboxes, for the caller to kill.
	CancelStarts(ctx context.Context, podStatus *PodStatus) Pod
	// GetHeldResources returns the resources that a dynamic pod holds, as a spec with only Containers
	// and Resources set. A regular container or a sidecar holds resources from its first start until
	// it completes, or until it is removed and has stopped. Each container has only Name and Resources
	// set.
	GetHeldResources(pod *v1.Pod) v1.PodSpec
}
