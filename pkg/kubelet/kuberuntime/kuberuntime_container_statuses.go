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

package kuberuntime

import (
	"context"

	"golang.org/x/sync/errgroup"

	utilfeature "k8s.io/apiserver/pkg/util/feature"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// maxConcurrentStatusRequests limits the concurrent ContainerStatus calls for one pod. On a busy
// node, sequential calls for a pod with 100 containers take several seconds.
const maxConcurrentStatusRequests = 16

// containerStatuses returns a function that returns the status of containers[i]. With the
// DynamicContainers feature gate, it fetches all statuses concurrently in advance.
func (m *kubeGenericRuntimeManager) containerStatuses(ctx context.Context, containers []*kubecontainer.Container) func(i int) (*runtimeapi.ContainerStatusResponse, error) {
	fetch := func(i int) (*runtimeapi.ContainerStatusResponse, error) {
		return m.runtimeService.ContainerStatus(ctx, containers[i].ID.ID, false)
	}
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		return fetch
	}
	responses := make([]*runtimeapi.ContainerStatusResponse, len(containers))
	errs := make([]error, len(containers))
	var requests errgroup.Group
	requests.SetLimit(maxConcurrentStatusRequests)
	for i := range containers {
		requests.Go(func() error {
			responses[i], errs[i] = fetch(i)
			return nil
		})
	}
	_ = requests.Wait()
	return func(i int) (*runtimeapi.ContainerStatusResponse, error) { return responses[i], errs[i] }
}
