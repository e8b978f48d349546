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
	"testing"

	"github.com/stretchr/testify/assert"
	v1 "k8s.io/api/core/v1"
	"k8s.io/kubernetes/pkg/kubelet/operations"
)

func TestVolumesOfPendingStarts(t *testing.T) {
	ops := operations.NewTracker[*ContainerOperation](func() {})
	ops.Detach()
	defer ops.CancelAllAndWait(ErrPodStopping)
	for _, name := range []string{"allocated", "removed", "replaced"} {
		start := &ContainerOperation{Action: StartContainer, Name: name, Generation: 2, Container: &v1.Container{VolumeMounts: []v1.VolumeMount{{Name: name}}}}
		ops.Run(t.Context(), name, start, func(ctx context.Context, _ *Operation) { <-ctx.Done() })
	}
	pod := &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Name: "allocated"}, {Name: "replaced"}}}}
	podStatus := (&PodStatus{}).WithAllocation(pod, map[string]int64{"allocated": 2, "replaced": 3}, ops)

	inUse := podStatus.VolumesOfRemovedContainers(pod)

	assert.False(t, inUse("allocated"))
	assert.True(t, inUse("removed"))
	assert.True(t, inUse("replaced"))
}
