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

package pod

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"k8s.io/apiserver/pkg/registry/rest"
	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	api "k8s.io/kubernetes/pkg/apis/core"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func discard(name string) map[string]string {
	return map[string]string{"discard.dynamic-containers/" + name: "true"}
}

// podWithRetainedStatus returns a pod with the named containers, and a retained status for "old".
func podWithRetainedStatus(annotations map[string]string, names ...string) *api.Pod {
	var containers []api.Container
	for _, name := range names {
		containers = append(containers, podtest.MakeContainer(name))
	}
	pod := dynamicTestPod(podtest.SetAnnotations(annotations), podtest.SetContainers(containers...))
	retained := api.ContainerStatus{Name: "old", State: api.ContainerState{Terminated: &api.ContainerStateTerminated{}}}
	pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, retained)
	return pod
}

func TestDynamicStrategyDiscardAnnotations(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	for name, tc := range map[string]struct {
		// The old pod has the containers a and b.
		containers []string
		old, new   map[string]string
		wantKept   bool
		wantError  string
	}{
		"set with the removal":     {containers: []string{"a"}, new: discard("b"), wantKept: true},
		"set after the removal":    {containers: []string{"a", "b"}, new: discard("old"), wantKept: true},
		"status is still there":    {containers: []string{"a", "b"}, old: discard("old"), new: discard("old"), wantKept: true},
		"status is gone":           {containers: []string{"a", "b"}, old: discard("c"), new: discard("c")},
		"unknown name":             {containers: []string{"a", "b"}, new: discard("c")},
		"name is reused":           {containers: []string{"a", "b", "c"}, old: discard("c"), new: discard("c")},
		"pod was created with it":  {containers: []string{"a"}, old: discard("b"), new: discard("b")},
		"container is in the spec": {containers: []string{"a", "b"}, new: discard("b"), wantKept: true, wantError: "update that removes the container"},
		"set with the addition":    {containers: []string{"a", "b", "c"}, new: discard("c"), wantKept: true, wantError: "update that removes the container"},
		"invalid value":            {containers: []string{"a"}, new: map[string]string{"discard.dynamic-containers/b": "yes"}, wantKept: true, wantError: "Unsupported value"},
	} {
		t.Run(name, func(t *testing.T) {
			old := podWithRetainedStatus(tc.old, "a", "b")
			pod := podWithRetainedStatus(tc.new, tc.containers...)
			DynamicStrategy.PrepareForUpdate(t.Context(), pod, old)
			assert.Equal(t, tc.wantKept, len(pod.Annotations) > 0, "annotations: %v", pod.Annotations)
			err := DynamicStrategy.ValidateUpdate(t.Context(), pod, old).ToAggregate()
			if tc.wantError == "" {
				assert.NoError(t, err)
			} else {
				assert.ErrorContains(t, err, tc.wantError)
			}
		})
	}
}

func TestOnlyDynamicStrategySetsDiscardAnnotations(t *testing.T) {
	for name, strategy := range map[string]rest.RESTUpdateStrategy{"pods": Strategy, "pods/status": StatusStrategy} {
		t.Run(name, func(t *testing.T) {
			update := func(before, after map[string]string) error {
				return strategy.ValidateUpdate(t.Context(), podWithRetainedStatus(after, "a"), podWithRetainedStatus(before, "a")).ToAggregate()
			}
			featurestesting.SetDynamicContainersDuringTest(t, true)
			assert.ErrorContains(t, update(nil, discard("old")), "may only be set through the pods/dynamic subresource")
			assert.NoError(t, update(discard("old"), discard("old")))
			assert.NoError(t, update(discard("old"), nil))

			featurestesting.SetDynamicContainersDuringTest(t, false)
			assert.NoError(t, update(nil, discard("old")))
		})
	}
}

func TestDiscardedStatusesCountTowardTheLimit(t *testing.T) {
	assert.Equal(t, countContainers(podWithRetainedStatus(nil, "a"))+1, countContainers(podWithRetainedStatus(discard("old"), "a")))
}
