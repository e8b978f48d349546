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

package memorymanager

import (
	"testing"

	cadvisorapi "github.com/google/cadvisor/lib/model"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/cm/memorymanager/state"
	"k8s.io/kubernetes/pkg/kubelet/cm/topologymanager"
	"k8s.io/kubernetes/pkg/kubelet/lifecycle"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// Adding a container must not count the init container's memory twice or omit the added container's
// memory. The kubelet fails to start with such an inconsistent state.
func TestAddContainerAfterInitContainerCompleted(t *testing.T) {
	for name, initMemory := range map[string]string{"small init container": "64Mi", "large init container": "512Mi"} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			logger, tCtx := ktesting.NewTestContext(t)
			policy, err := NewPolicyStatic(logger, &cadvisorapi.MachineInfo{Topology: []cadvisorapi.Node{{Id: 0, Memory: 8 * gb}}},
				systemReservedMemory{0: {v1.ResourceMemory: 256 * mb}}, topologymanager.NewFakeManager(logger))
			require.NoError(t, err)
			s := state.NewMemoryState(logger)
			require.NoError(t, policy.Start(logger, s))
			container := func(name, memory string) v1.Container {
				list := v1.ResourceList{v1.ResourceCPU: resource.MustParse("1"), v1.ResourceMemory: resource.MustParse(memory)}
				return v1.Container{Name: name, Resources: v1.ResourceRequirements{Requests: list, Limits: list}}
			}
			pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{UID: "uid"}, Spec: v1.PodSpec{
				InitContainers: []v1.Container{container("init", initMemory)}, Containers: []v1.Container{container("main", "128Mi")},
			}}
			allocate := func() {
				t.Helper()
				for _, containers := range [][]v1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
					for i := range containers {
						require.NoError(t, policy.Allocate(tCtx, s, pod, &containers[i], lifecycle.AddOperation))
					}
				}
				// The memory manager does this when a regular container starts.
				policy.RemoveContainer(logger, s, "uid", "init")
			}
			allocate()
			pod.Status.Phase = v1.PodRunning
			pod.Spec.Containers = append(pod.Spec.Containers, container("added", "32Mi"))
			allocate()

			assert.EqualValues(t, 160*mb, s.GetMachineState()[0].MemoryMap[v1.ResourceMemory].Reserved, "reserved memory")
			assert.NoError(t, policy.(*staticPolicy).validateState(logger, s), "the state should pass the validation at kubelet startup")
		})
	}
}
