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

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/podcontainers"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func TestStalePodGetsDiscardsOfItsAllocation(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	logger, _ := ktesting.NewTestContext(t)
	const prefix = podcontainers.DiscardAnnotationPrefix
	stale := runningPod(container("main", "main:1", "1"), container("removed", "removed:1", "1"))
	stale.Annotations = map[string]string{"other": "stale", prefix + "earlier": "true"}
	latest := stale.DeepCopy()
	latest.Generation++
	latest.Spec.Containers = latest.Spec.Containers[:1]
	latest.Annotations = map[string]string{"other": "latest", prefix + "removed": "true"}
	m := makeAllocationManager(t, &containertest.FakeRuntime{}, []*v1.Pod{latest}, nil).(*manager)
	m.getPodByUID = func(types.UID) (*v1.Pod, bool) { return latest, true }
	require.NoError(t, m.SetAllocatedResources(logger, stale))
	require.NoError(t, m.SetAllocatedResources(logger, latest))

	allocated, _, dynamic := m.GetDynamicAllocation(stale)

	require.True(t, dynamic)
	assert.Equal(t, latest.Spec.Containers, allocated.Spec.Containers)
	assert.Equal(t, map[string]string{"other": "stale", prefix + "removed": "true"}, allocated.Annotations)
	assert.Contains(t, stale.Annotations, prefix+"earlier", "the given pod must not change")
}
