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

	v1 "k8s.io/api/core/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/allocation/state"
)

func TestNextReadinessExemptions(t *testing.T) {
	main := container("main", "image", "")
	w := container("w", "image", "")
	other := container("w", "image", "")
	other.Command = []string{"other"}
	for name, tc := range map[string]struct {
		// allocated is nil for a new pod. The desired pod has main and w.
		allocated               []v1.Container
		exempt, annotated, want []string
	}{
		"new pod":                      {annotated: []string{"w"}},
		"added with the annotation":    {allocated: []v1.Container{main}, annotated: []string{"main", "w"}, want: []string{"w"}},
		"added without the annotation": {allocated: []v1.Container{main}},
		"annotated later":              {allocated: []v1.Container{main, w}, annotated: []string{"w"}},
		"unchanged":                    {allocated: []v1.Container{main, w}, exempt: []string{"w"}, annotated: []string{"w"}, want: []string{"w"}},
		"annotation deleted":           {allocated: []v1.Container{main, w}, exempt: []string{"w"}},
		"name reused with annotation":  {allocated: []v1.Container{main, other}, annotated: []string{"w"}, want: []string{"w"}},
	} {
		t.Run(name, func(t *testing.T) {
			current := state.PodResourceInfo{SpecAllocation: state.SpecAllocation{ReadinessExempt: tc.exempt}}
			pod := runningPod(main, w)
			if tc.allocated != nil {
				current.AllocatedSpec = &v1.PodSpec{Containers: tc.allocated}
			}
			pod.Annotations = withReadinessExemptions(nil, tc.annotated)
			assert.Equal(t, tc.want, nextReadinessExemptions(current, pod))
		})
	}
}

func TestAllocatedPodHasOnlyAllocatedExemptions(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	pod := runningPod(container("main", "image", ""), container("w", "image", ""))
	others := map[string]string{"key": "value"}
	pod.Annotations = withReadinessExemptions(others, []string{"main"})
	before := pod.DeepCopy()

	info := ResourceInfoForPod(pod)
	allocated, _ := updatePodFromAllocation(pod, info)
	assert.Equal(t, others, allocated.Annotations, "the checkpoint of an unpatched kubelet should end all exemptions")

	info.AllocatedSpec = pod.Spec.DeepCopy()
	info.ReadinessExempt = []string{"w"}
	allocated, updated := updatePodFromAllocation(pod, info)
	assert.True(t, updated)
	assert.Equal(t, map[string]string{"key": "value", "readiness-exempt.dynamic-containers/w": "true"}, allocated.Annotations)
	assert.Equal(t, before, pod)
}
