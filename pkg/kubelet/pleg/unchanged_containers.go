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

package pleg

import (
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// exitSettleTime is how long after a failure the status can still change. containerd can learn of
// an OOM kill after the exit. With the exit code 0, the kill was that of a child process, and the
// reason can remain Completed. Any pod misses a kill that is reported after its last inspection.
const exitSettleTime = 500 * time.Millisecond

// runtimeWithDynamicPods is a runtime that knows which of its pods are dynamic.
type runtimeWithDynamicPods struct {
	kubecontainer.Runtime
	isDynamic func(types.UID) bool
}

// WithDynamicPods returns a runtime for NewGenericPLEG. With that runtime, the PLEG does not
// inspect the unchanged containers of dynamic pods.
func WithDynamicPods(runtime kubecontainer.Runtime, isDynamic func(types.UID) bool) kubecontainer.Runtime {
	return runtimeWithDynamicPods{runtime, isDynamic}
}

// getPodStatus is Runtime.GetPodStatus. In a dynamic pod, it inspects only the containers and
// sandboxes that may have changed, so that an addition or a removal does not pay for its
// neighbors. A resize changes a status without changing the state, and sets reinspect.
func (g *GenericPLEG) getPodStatus(ctx context.Context, pod *kubecontainer.Pod, reinspect bool) (*kubecontainer.PodStatus, error) {
	cached := g.reusableStatus(pod)
	if reinspect || cached == nil {
		return g.runtime.GetPodStatus(ctx, pod)
	}
	changed := *pod
	changed.Containers = nil
	var unchanged []*kubecontainer.Status
	settled := settledStatuses(cached)
	sandboxOf := map[kubecontainer.ContainerID]string{}
	for _, c := range pod.Containers {
		sandboxOf[c.ID] = c.PodSandboxID
		if s := settled[c.ID]; s != nil && s.State == c.State {
			unchanged = append(unchanged, s)
		} else {
			changed.Containers = append(changed.Containers, c)
		}
	}
	// The list of sandboxes is older than that of containers, which may have died with their sandbox.
	hasExited := func(c *kubecontainer.Container) bool { return c.State == kubecontainer.ContainerStateExited }
	reusesSandbox := hasSameReadySandbox(pod, cached) && !slices.ContainsFunc(changed.Containers, hasExited)
	if reusesSandbox {
		changed.Sandboxes = nil
	}

	status, err := g.runtime.GetPodStatus(ctx, &changed)
	if err != nil {
		return status, err
	}
	if reusesSandbox {
		status.SandboxStatuses = cached.SandboxStatuses
		status.IPs = cached.IPs
	}
	status.ContainerStatuses = append(status.ContainerStatuses, unchanged...)
	slices.SortStableFunc(status.ContainerStatuses, func(a, b *kubecontainer.Status) int { return b.CreatedAt.Compare(a.CreatedAt) })
	status.ActiveContainerStatuses = slices.DeleteFunc(slices.Clone(status.ContainerStatuses), func(s *kubecontainer.Status) bool {
		return !isActiveSandbox(status, sandboxOf[s.ID])
	})
	return status, nil
}

// reusableStatus returns the cached status if the pod is dynamic. Otherwise, it returns nil.
func (g *GenericPLEG) reusableStatus(pod *kubecontainer.Pod) *kubecontainer.PodStatus {
	// With EventedPLEG, one call returns all statuses.
	if utilfeature.DefaultFeatureGate.Enabled(features.EventedPLEG) {
		return nil
	}
	runtime, ok := g.runtime.(runtimeWithDynamicPods)
	if !ok || !runtime.isDynamic(pod.ID) {
		return nil
	}
	cached, err := g.cache.Get(pod.ID)
	if err != nil {
		return nil
	}
	return cached
}

// settledStatuses returns the statuses that are valid for as long as the container keeps its state.
func settledStatuses(cached *kubecontainer.PodStatus) map[kubecontainer.ContainerID]*kubecontainer.Status {
	settled := map[kubecontainer.ContainerID]*kubecontainer.Status{}
	for _, s := range cached.ContainerStatuses {
		isFinal := s.ExitCode == 0 || cached.TimeStamp.Sub(s.FinishedAt) > exitSettleTime
		if s.State == kubecontainer.ContainerStateRunning || (s.State == kubecontainer.ContainerStateExited && isFinal) {
			settled[s.ID] = s
		}
	}
	return settled
}

// hasSameReadySandbox returns true if the pod has one sandbox, which was ready and still is.
func hasSameReadySandbox(pod *kubecontainer.Pod, cached *kubecontainer.PodStatus) bool {
	if len(pod.Sandboxes) != 1 || len(cached.SandboxStatuses) != 1 {
		return false
	}
	return pod.Sandboxes[0].State == kubecontainer.ContainerStateRunning && isActiveSandbox(cached, pod.Sandboxes[0].ID.ID)
}

func isActiveSandbox(status *kubecontainer.PodStatus, id string) bool {
	if len(status.SandboxStatuses) == 0 {
		return false
	}
	newest := status.SandboxStatuses[0]
	return newest.Id == id && newest.State == runtimeapi.PodSandboxState_SANDBOX_READY
}
