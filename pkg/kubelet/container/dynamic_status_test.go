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
	"testing"

	"github.com/stretchr/testify/assert"
	v1 "k8s.io/api/core/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/operations"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
)

func TestAllocatesPodSpec(t *testing.T) {
	pod := &v1.Pod{}
	static := &v1.Pod{}
	static.Annotations = map[string]string{kubetypes.ConfigSourceAnnotationKey: kubetypes.FileSource}
	for _, enabled := range []bool{false, true} {
		featurestesting.SetDynamicContainersDuringTest(t, enabled)
		assert.Equal(t, enabled, AllocatesPodSpec(pod))
		assert.False(t, AllocatesPodSpec(static))
	}
}

func TestWithAllocation(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	pod := &v1.Pod{Spec: v1.PodSpec{
		InitContainers:      []v1.Container{{Name: "init"}},
		Containers:          []v1.Container{{Name: "original"}, {Name: "added"}},
		EphemeralContainers: []v1.EphemeralContainer{{EphemeralContainerCommon: v1.EphemeralContainerCommon{Name: "debug"}}},
	}}
	for name, tc := range map[string]struct {
		status                Status
		detached, wantRemoved bool
	}{
		"original container":                    {status: Status{Name: "original"}},
		"detached tracker":                      {status: Status{Name: "original"}, detached: true},
		"init container":                        {status: Status{Name: "init"}},
		"ephemeral container":                   {status: Status{Name: "debug"}},
		"added container":                       {status: Status{Name: "added", Generation: new(int64(3))}},
		"generation missing from checkpoint":    {status: Status{Name: "original", Generation: new(int64(2))}},
		"not in the spec":                       {status: Status{Name: "other"}, wantRemoved: true},
		"name of an added container reused":     {status: Status{Name: "added", Generation: new(int64(2))}, wantRemoved: true},
		"name of an original container reused":  {status: Status{Name: "added"}, wantRemoved: true},
		"name reused by an ephemeral container": {status: Status{Name: "debug", Generation: new(int64(0))}, wantRemoved: true},
	} {
		t.Run(name, func(t *testing.T) {
			ops := operations.NewTracker[*ContainerOperation](nil)
			if tc.detached {
				ops.Detach()
			}
			statuses := []*Status{&tc.status}
			cached := &PodStatus{ContainerStatuses: statuses, ActiveContainerStatuses: statuses}
			got := cached.WithAllocation(pod, map[string]int64{"added": 3}, ops)
			assert.Equal(t, tc.wantRemoved, got.HasRemovedContainer(tc.status.Name))
			assert.Equal(t, tc.wantRemoved, len(got.ContainerStatuses) == 0)
			assert.Equal(t, tc.wantRemoved || tc.detached, got.Dynamic)
			assert.Equal(t, statuses, got.ActiveContainerStatuses)
			assert.Equal(t, &PodStatus{ContainerStatuses: statuses, ActiveContainerStatuses: statuses}, cached, "the cached status should not change")
		})
	}
}
