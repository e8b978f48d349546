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
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	internalapi "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// slowStatusRuntime returns the container ID, as the status and as the error, after one second.
type slowStatusRuntime struct{ internalapi.RuntimeService }

func (slowStatusRuntime) ContainerStatus(_ context.Context, id string, _ bool) (*runtimeapi.ContainerStatusResponse, error) {
	time.Sleep(time.Second)
	return &runtimeapi.ContainerStatusResponse{Status: &runtimeapi.ContainerStatus{Id: id}}, errors.New(id)
}

func TestContainerStatusesConcurrency(t *testing.T) {
	var containers []*kubecontainer.Container
	for i := range maxConcurrentStatusRequests + 1 {
		containers = append(containers, &kubecontainer.Container{ID: kubecontainer.ContainerID{ID: strconv.Itoa(i)}})
	}
	for enabled, wantSeconds := range map[bool]int{true: 2, false: len(containers)} {
		featurestesting.SetDynamicContainersDuringTest(t, enabled)
		synctest.Test(t, func(t *testing.T) {
			m := &kubeGenericRuntimeManager{runtimeService: slowStatusRuntime{}}
			began := time.Now()
			get := m.containerStatuses(t.Context(), containers)
			for i, c := range containers {
				response, err := get(i)
				assert.Equal(t, c.ID.ID, response.GetStatus().GetId())
				assert.EqualError(t, err, c.ID.ID)
			}
			assert.Equal(t, time.Duration(wantSeconds)*time.Second, time.Since(began))
		})
	}
}
