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
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/utils/lru"
)

// maxStatusRequests is how many containers of a pod the runtime is asked for at the same time. On a busy node
// the kubelet and the runtime wait for a CPU in turn, and one after another would add up: to five seconds for
// a pod of 100 containers, and nothing that happens in it is known before.
const maxStatusRequests = 16

// maxKnownStatuses bounds the containers whose last status is remembered.
const maxKnownStatuses = 2000

// endSettles is how long after its end the runtime may change what it says of a container: whether that
// was killed for its use of memory, it may learn later.
const endSettles = 10 * time.Second

// knownStatuses remembers what the runtime has said of containers for as long as nothing of it changes: whatever
// happens to one container of a pod, the runtime would be asked for all of them. The zero value is ready to use.
type knownStatuses struct {
	once sync.Once
	byID *lru.Cache
	// resizes counts the resources that the kubelet has changed; they are in the statuses.
	resizes atomic.Int64
}

type knownStatus struct {
	*runtimeapi.ContainerStatusResponse
	resizes int64
	askedAt time.Time
}

// get returns the status of a container that the runtime has just listed, and asks for it if it is not known.
func (k *knownStatuses) get(listed *kubecontainer.Container, ask func() (*runtimeapi.ContainerStatusResponse, error)) (*runtimeapi.ContainerStatusResponse, error) {
	k.once.Do(func() { k.byID = lru.New(maxKnownStatuses) })
	resizes := k.resizes.Load()
	if value, ok := k.byID.Get(listed.ID.ID); ok {
		known := value.(knownStatus)
		if known.resizes == resizes && toKubeContainerState(known.Status.State) == listed.State && known.holds() {
			return known.ContainerStatusResponse, nil
		}
	}
	askedAt := time.Now()
	response, err := ask()
	if err == nil && response.GetStatus() != nil {
		k.byID.Add(listed.ID.ID, knownStatus{response, resizes, askedAt})
	}
	return response, err
}

// holds returns true if the status need not be asked for again, unless the container has changed its state, or was resized.
func (k knownStatus) holds() bool {
	switch k.Status.State {
	case runtimeapi.ContainerState_CONTAINER_RUNNING:
		return true
	case runtimeapi.ContainerState_CONTAINER_EXITED:
		// Until the end has settled, it is asked for whenever it is twice as long ago. In a busy pod, all that are kept have only just ended.
		age := k.askedAt.Sub(time.Unix(0, k.Status.FinishedAt))
		return k.Status.FinishedAt > 0 && (age > endSettles || time.Since(k.askedAt) < age)
	}
	return false
}

// containerStatuses asks the runtime for the statuses of the containers. It returns a function that has the
// answer for each, by index.
func (m *kubeGenericRuntimeManager) containerStatuses(ctx context.Context, containers []*kubecontainer.Container) func(i int) (*runtimeapi.ContainerStatusResponse, error) {
	ask := func(i int) (*runtimeapi.ContainerStatusResponse, error) {
		return m.runtimeService.ContainerStatus(ctx, containers[i].ID.ID, false)
	}
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) {
		return ask
	}
	responses := make([]*runtimeapi.ContainerStatusResponse, len(containers))
	errs := make([]error, len(containers))
	var requests errgroup.Group
	requests.SetLimit(maxStatusRequests)
	for i := range containers {
		requests.Go(func() error {
			responses[i], errs[i] = m.knownStatuses.get(containers[i], func() (*runtimeapi.ContainerStatusResponse, error) { return ask(i) })
			return nil
		})
	}
	_ = requests.Wait()
	return func(i int) (*runtimeapi.ContainerStatusResponse, error) { return responses[i], errs[i] }
}
