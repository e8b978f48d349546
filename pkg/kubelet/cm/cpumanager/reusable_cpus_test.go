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

package cpumanager

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/cm/cpumanager/state"
	"k8s.io/kubernetes/pkg/kubelet/cm/topologymanager"
	"k8s.io/kubernetes/pkg/kubelet/lifecycle"
	"k8s.io/kubernetes/test/utils/ktesting"
	"k8s.io/utils/cpuset"
)

// The init container has two CPUs. The containers main and w each reuse one of them.
func TestAddedContainersGetNoCPUsInUse(t *testing.T) {
	cpus := func(n string) struct{ request, limit string } { return struct{ request, limit string }{n, n} }
	named := func(name string) v1.Container {
		c := makeMultiContainerPod(nil, []struct{ request, limit string }{cpus("1")}).Spec.Containers[0]
		c.Name = name
		return c
	}
	main := named("main")
	w := named("w")
	added := named("added")
	for name, tc := range map[string]struct {
		before, after []v1.Container
		// wantReused is true if the added container reuses a CPU of the init container.
		wantReused bool
	}{
		"added last":  {before: []v1.Container{main, w}, after: []v1.Container{main, w, added}},
		"added first": {before: []v1.Container{main, w}, after: []v1.Container{added, main, w}},
		"added while a removed container terminates": {before: []v1.Container{main, w}, after: []v1.Container{main, added}},
		"one init container CPU is unused":           {before: []v1.Container{main}, after: []v1.Container{added, main}, wantReused: true},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			logger, _ := ktesting.NewTestContext(t)
			policy, err := NewStaticPolicy(logger, topoSingleSocketHT, 0, cpuset.New(), topologymanager.NewFakeManager(logger), nil)
			require.NoError(t, err)
			st := &mockState{assignments: state.ContainerCPUAssignments{}, defaultCPUSet: topoSingleSocketHT.CPUDetails.CPUs()}
			pod := makeMultiContainerPod([]struct{ request, limit string }{cpus("2")}, nil)
			for _, containers := range [][]v1.Container{tc.before, tc.after} {
				pod.Spec.Containers = containers
				for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
					require.NoError(t, policy.Allocate(logger, st, pod, &c, lifecycle.AddOperation))
				}
			}

			assigned := st.assignments[string(pod.UID)]
			for _, c := range tc.before {
				assert.Empty(t, assigned["added"].Intersection(assigned[c.Name]).List(), "CPUs that the added container shares with %s", c.Name)
			}
			assert.Equal(t, tc.wantReused, assigned["added"].IsSubsetOf(assigned["initContainer-0"]), "CPUs of the added container: %s", assigned["added"])
		})
	}
}
