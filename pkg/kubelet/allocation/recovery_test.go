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

package allocation

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func TestAllocationIsRecoveredFromTheStatus(t *testing.T) {
	for name, new := range map[string][]v1.ContainerStatus{
		"a container is not allocated":                     {{Name: "new", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: v1.ContainerReasonUnallocated}}}},
		"a container was added while the kubelet was down": nil,
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			_, tCtx := ktesting.NewTestContext(t)
			pod := runningPod(container("main", "main:1", "30"), container("new", "new:1", "30"))
			pod.Status.ContainerStatuses = append([]v1.ContainerStatus{{
				Name: "main", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}},
				AllocatedResources: v1.ResourceList{v1.ResourceCPU: resource.MustParse("1")},
				Resources:          &v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse("1")}},
			}}, new...)
			m := makeAllocationManager(t, &containertest.FakeRuntime{}, []*v1.Pod{pod}, nil)

			ok, reason, message := m.AddPod(tCtx, []*v1.Pod{pod}, pod)
			require.True(t, ok, "%s: %s", reason, message)
			allocatedPod, pending := m.UpdatePodFromAllocation(pod)
			assert.True(t, pending, "the update should still be pending")
			if diff := cmp.Diff([]v1.Container{container("main", "main:1", "1")}, allocatedPod.Spec.Containers); diff != "" {
				t.Errorf("allocated containers (-want +got):\n%s", diff)
			}
		})
	}
}

func TestPodWithTerminatingContainerIsDynamicWithoutCheckpoint(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	_, tCtx := ktesting.NewTestContext(t)
	pod := runningPod(container("main", "main:1", "1"))
	pod.Status.ContainerStatuses = []v1.ContainerStatus{{Name: "main"}, {Name: "w", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}}}
	m := makeAllocationManager(t, &containertest.FakeRuntime{}, []*v1.Pod{pod}, nil)

	ok, _, message := m.AddPod(tCtx, nil, pod)

	require.True(t, ok, message)
	assert.True(t, m.IsDynamicPod(pod.UID))
}
