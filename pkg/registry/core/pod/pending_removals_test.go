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

	"github.com/google/go-cmp/cmp"

	v1 "k8s.io/api/core/v1"
	api "k8s.io/kubernetes/pkg/apis/core"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func TestPendingRemovals(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	type statuses = []api.ContainerStatus
	unallocated := statuses{statusWaiting("w", v1.ContainerReasonUnallocated)}
	running := statuses{statusRunning("w")}
	pending := statuses{statusWaiting("w", "RemovalPending")}
	pending[0].Image = "image"
	pending[0].Started = new(false)

	// Generation 2 adds the container, and generation 3 removes it.
	for name, tc := range map[string]struct {
		before, wantAfterRemoval statuses
		infeasibleIn, observed   int64
		phase                    api.PodPhase
		reported, want           statuses
	}{
		"stale report without the container":    {wantAfterRemoval: pending, observed: 1, want: pending},
		"stale report as unallocated":           {before: unallocated, wantAfterRemoval: pending, observed: 2, reported: unallocated, want: pending},
		"stale report as running":               {wantAfterRemoval: pending, observed: 2, reported: running, want: running},
		"stale report of a terminal phase":      {wantAfterRemoval: pending, observed: 1, phase: api.PodFailed},
		"current report without the container":  {wantAfterRemoval: pending, observed: 3},
		"reporter that sets no generation":      {wantAfterRemoval: pending},
		"reported container is left to kubelet": {before: running, wantAfterRemoval: running, observed: 2},
		"infeasible container cannot start":     {before: unallocated, infeasibleIn: 2, wantAfterRemoval: unallocated, observed: 3},
		"stale Infeasible condition":            {before: unallocated, infeasibleIn: 1, wantAfterRemoval: pending, observed: 3},
	} {
		t.Run(name, func(t *testing.T) {
			old := &api.Pod{Spec: api.PodSpec{Containers: []api.Container{{Name: "main"}, {Name: "w", Image: "image"}}}}
			old.Generation = 2
			old.Status.ContainerStatuses = tc.before
			if tc.infeasibleIn != 0 {
				old.Status.Conditions = []api.PodCondition{{Type: api.PodResizePending, Reason: v1.PodReasonInfeasible, ObservedGeneration: tc.infeasibleIn}}
			}
			pod := old.DeepCopy()
			original := old.DeepCopy()
			pod.Spec.Containers = pod.Spec.Containers[:1]
			DynamicStrategy.PrepareForUpdate(t.Context(), pod, old)
			if diff := cmp.Diff([]any{tc.wantAfterRemoval, original}, []any{pod.Status.ContainerStatuses, old}); diff != "" {
				t.Errorf("unexpected statuses or old pod after the removal (-want +got):\n%s", diff)
			}

			reported := pod.DeepCopy()
			reported.Status = *(&api.PodStatus{Phase: tc.phase, ObservedGeneration: tc.observed, ContainerStatuses: tc.reported}).DeepCopy()
			StatusStrategy.PrepareForUpdate(t.Context(), reported, pod)
			if diff := cmp.Diff(tc.want, reported.Status.ContainerStatuses); diff != "" {
				t.Errorf("unexpected statuses after the report (-want +got):\n%s", diff)
			}
		})
	}
}
