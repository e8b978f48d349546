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

	utilfeature "k8s.io/apiserver/pkg/util/feature"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/utils/ptr"
)

// exitSettleTime is how long after an exit the status can still change. containerd can learn of an
// OOM kill after the exit.
const exitSettleTime = 500 * time.Millisecond

// getPodStatus is Runtime.GetPodStatus. In a pod with added containers, it inspects only the
// containers whose listed state has changed, so that an addition or a removal does not pay for its
// neighbors. A resize changes a status without changing the state, and sets reinspect.
func (g *GenericPLEG) getPodStatus(ctx context.Context, pod *kubecontainer.Pod, reinspect bool) (*kubecontainer.PodStatus, error) {
	settled := g.settledStatuses(pod)
	if reinspect || len(settled) == 0 {
		return g.runtime.GetPodStatus(ctx, pod)
	}
	isUnchanged := func(c *kubecontainer.Container) bool { return settled[c.ID] != nil && settled[c.ID].State == c.State }
	changed := *pod
	changed.Containers = slices.DeleteFunc(slices.Clone(pod.Containers), isUnchanged)
	status, err := g.runtime.GetPodStatus(ctx, &changed)
	if err != nil {
		return status, err
	}
	for _, c := range pod.Containers {
		if !isUnchanged(c) {
			continue
		}
		status.ContainerStatuses = append(status.ContainerStatuses, settled[c.ID])
		if isActiveSandbox(status, c.PodSandboxID) {
			status.ActiveContainerStatuses = append(status.ActiveContainerStatuses, settled[c.ID])
		}
	}
	newestFirst := func(a, b *kubecontainer.Status) int { return b.CreatedAt.Compare(a.CreatedAt) }
	slices.SortStableFunc(status.ContainerStatuses, newestFirst)
	slices.SortStableFunc(status.ActiveContainerStatuses, newestFirst)
	return status, nil
}

// settledStatuses returns the cached statuses that are valid for as long as the container keeps its
// state. It returns nil unless the runtime has an added container of the pod, even a removed one.
func (g *GenericPLEG) settledStatuses(pod *kubecontainer.Pod) map[kubecontainer.ContainerID]*kubecontainer.Status {
	// With EventedPLEG, one call returns all statuses.
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) || utilfeature.DefaultFeatureGate.Enabled(features.EventedPLEG) {
		return nil
	}
	isAdded := func(s *kubecontainer.Status) bool { return ptr.Deref(s.Generation, 0) != 0 }
	cached, err := g.cache.Get(pod.ID)
	if err != nil || !slices.ContainsFunc(cached.ContainerStatuses, isAdded) {
		return nil
	}
	settled := map[kubecontainer.ContainerID]*kubecontainer.Status{}
	for _, s := range cached.ContainerStatuses {
		exitHasSettled := s.State == kubecontainer.ContainerStateExited && cached.TimeStamp.Sub(s.FinishedAt) > exitSettleTime
		if s.State == kubecontainer.ContainerStateRunning || exitHasSettled {
			settled[s.ID] = s
		}
	}
	return settled
}

func isActiveSandbox(status *kubecontainer.PodStatus, id string) bool {
	if len(status.SandboxStatuses) == 0 {
		return false
	}
	newest := status.SandboxStatuses[0]
	return newest.Id == id && newest.State == runtimeapi.PodSandboxState_SANDBOX_READY
}
