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

package status

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	core "k8s.io/client-go/testing"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func TestPatchOfSucceededPod(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	succeeded := v1.PodStatus{Phase: v1.PodSucceeded, ContainerStatuses: []v1.ContainerStatus{{Name: "main", ContainerID: "test://main"}}}
	for name, tc := range map[string]struct {
		containers []v1.Container
		want       string
	}{
		"an addition may still arrive": {containers: []v1.Container{{Name: "main"}}, want: `"resourceVersion":"7"`},
		"an addition has arrived":      {containers: []v1.Container{{Name: "main"}, {Name: "w"}}, want: `"phase":"Failed","reason":"ContainersNeverRan"`},
	} {
		t.Run(name, func(t *testing.T) {
			pod := getTestPod()
			pod.ResourceVersion = "7"
			pod.Spec.Containers = tc.containers
			m := &manager{kubeClient: fake.NewClientset(pod)}

			_, patch, _, err := m.patchPodStatus(ktesting.Init(t), m.kubeClient, pod, succeeded)

			require.NoError(t, err)
			assert.Contains(t, string(patch), tc.want)
		})
	}
}

func TestSucceededIsDelayedOnlyByChangesOfTheSpec(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	succeeded := v1.PodStatus{Phase: v1.PodSucceeded, ContainerStatuses: []v1.ContainerStatus{{Name: "main", ContainerID: "test://main"}}}
	for name, tc := range map[string]struct {
		deleted bool
		// generation is that of the stored pod. The kubelet has read generation 1.
		generation  int64
		wantPhase   v1.PodPhase
		wantPatches int
	}{
		"the pod is deleted":           {deleted: true, generation: 1, wantPhase: v1.PodSucceeded, wantPatches: 1},
		"an annotation has changed":    {generation: 1, wantPhase: v1.PodSucceeded, wantPatches: 3},
		"a container may have arrived": {generation: 2, wantPhase: v1.PodRunning, wantPatches: 3},
	} {
		t.Run(name, func(t *testing.T) {
			pod := getTestPod()
			pod.ResourceVersion = "7"
			pod.Generation = 1
			pod.Spec.Containers = []v1.Container{{Name: "main"}}
			pod.Status.Phase = v1.PodRunning
			if tc.deleted {
				pod.DeletionTimestamp = new(metav1.Now())
			}
			stored := pod.DeepCopy()
			stored.Generation = tc.generation
			client := fake.NewSimpleClientset(stored)
			client.PrependReactor("patch", "pods", func(action core.Action) (bool, runtime.Object, error) {
				hasPrecondition := strings.Contains(string(action.(core.PatchAction).GetPatch()), "resourceVersion")
				return hasPrecondition, nil, apierrors.NewConflict(v1.Resource("pods"), pod.Name, nil)
			})
			m := &manager{kubeClient: client}

			_, _, _, err := m.patchPodStatus(ktesting.Init(t), m.kubeClient, pod, succeeded)

			assert.Equal(t, tc.wantPhase == v1.PodSucceeded, err == nil, "error: %v", err)
			assert.Len(t, client.Actions(), tc.wantPatches)
			stored, err = client.CoreV1().Pods(pod.Namespace).Get(t.Context(), pod.Name, metav1.GetOptions{})
			require.NoError(t, err)
			assert.Equal(t, tc.wantPhase, stored.Status.Phase)
			assert.Equal(t, succeeded.ContainerStatuses, stored.Status.ContainerStatuses)
		})
	}
}

func TestRejectedRestartOfRemovedContainerIsPatchedInTwoSteps(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	pod := getTestPod()
	pod.Status.ContainerStatuses = []v1.ContainerStatus{{Name: "w", State: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}}}
	restarted := v1.PodStatus{ContainerStatuses: []v1.ContainerStatus{{Name: "w", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}}}}
	client := fake.NewClientset(pod)
	var patches []string
	client.PrependReactor("patch", "pods", func(action core.Action) (bool, runtime.Object, error) {
		patches = append(patches, string(action.(core.PatchAction).GetPatch()))
		return len(patches) == 1, nil, apierrors.NewInvalid(schema.GroupKind{Kind: "Pod"}, pod.Name, nil)
	})
	m := &manager{kubeClient: client}

	patched, _, _, err := m.patchPodStatus(ktesting.Init(t), m.kubeClient, pod, restarted)

	require.NoError(t, err)
	require.Len(t, patches, 3)
	assert.Contains(t, patches[1], `"containerStatuses":null`)
	assert.Equal(t, restarted.ContainerStatuses, patched.Status.ContainerStatuses)
}
