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

// getPodStatus is Runtime.GetPodStatus, but takes the statuses of added containers that have exited
// from the pod cache. A pod retains ten of those, and every addition or removal causes relists.
func (g *GenericPLEG) getPodStatus(ctx context.Context, pod *kubecontainer.Pod) (*kubecontainer.PodStatus, error) {
	final := g.finalStatuses(pod)
	if len(final) == 0 {
		return g.runtime.GetPodStatus(ctx, pod)
	}
	rest := *pod
	rest.Containers = slices.DeleteFunc(slices.Clone(pod.Containers), func(c *kubecontainer.Container) bool {
		return slices.ContainsFunc(final, func(s *kubecontainer.Status) bool { return s.ID == c.ID })
	})
	status, err := g.runtime.GetPodStatus(ctx, &rest)
	if err != nil {
		return status, err
	}
	for _, s := range final {
		status.ContainerStatuses = append(status.ContainerStatuses, s)
		if isActiveSandbox(status, pod.FindContainerByID(s.ID).PodSandboxID) {
			status.ActiveContainerStatuses = append(status.ActiveContainerStatuses, s)
		}
	}
	newestFirst := func(a, b *kubecontainer.Status) int { return b.CreatedAt.Compare(a.CreatedAt) }
	slices.SortStableFunc(status.ContainerStatuses, newestFirst)
	slices.SortStableFunc(status.ActiveContainerStatuses, newestFirst)
	return status, nil
}

// finalStatuses returns the cached statuses of the pod's added containers that cannot change.
func (g *GenericPLEG) finalStatuses(pod *kubecontainer.Pod) []*kubecontainer.Status {
	// With EventedPLEG, one call returns all statuses.
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) || utilfeature.DefaultFeatureGate.Enabled(features.EventedPLEG) {
		return nil
	}
	cached, err := g.cache.Get(pod.ID)
	if err != nil {
		return nil
	}
	var final []*kubecontainer.Status
	for _, s := range cached.ContainerStatuses {
		listed := pod.FindContainerByID(s.ID)
		isAdded := ptr.Deref(s.Generation, 0) != 0
		if isAdded && listed != nil && listed.State == kubecontainer.ContainerStateExited &&
			s.State == kubecontainer.ContainerStateExited && cached.TimeStamp.Sub(s.FinishedAt) > exitSettleTime {
			final = append(final, s)
		}
	}
	return final
}

func isActiveSandbox(status *kubecontainer.PodStatus, id string) bool {
	return len(status.SandboxStatuses) > 0 && status.SandboxStatuses[0].Id == id && status.SandboxStatuses[0].State == runtimeapi.PodSandboxState_SANDBOX_READY
}
