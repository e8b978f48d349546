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

package kubelet

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/allocation"
	"k8s.io/kubernetes/pkg/kubelet/config"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func TestTerminatingPodsAreNotAllocatable(t *testing.T) {
	for name, tc := range map[string]struct {
		gateDisabled         bool
		mutate               func(*v1.Pod)
		terminationRequested bool
		want                 bool
	}{
		"running":                      {want: true},
		"deleted":                      {mutate: func(pod *v1.Pod) { pod.DeletionTimestamp = &metav1.Time{} }},
		"succeeded":                    {mutate: func(pod *v1.Pod) { pod.Status.Phase = v1.PodSucceeded }},
		"being evicted":                {terminationRequested: true},
		"being evicted, gate disabled": {gateDisabled: true, terminationRequested: true, want: true},
		"being evicted, static pod": {terminationRequested: true, mutate: func(pod *v1.Pod) {
			pod.Annotations = map[string]string{kubetypes.ConfigSourceAnnotationKey: kubetypes.FileSource}
		}, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			_, testKubelet := newDynamicKubelet(t, !tc.gateDisabled)
			kl := testKubelet.kubelet
			pod := podOfContainers("main")
			if tc.mutate != nil {
				tc.mutate(pod)
			}
			kl.podManager.SetPods([]*v1.Pod{pod})
			kl.podWorkers = &fakePodWorkers{terminationRequested: map[types.UID]bool{pod.UID: tc.terminationRequested}}

			_, ok := kl.getAllocatablePodByUID(pod.UID)
			assert.Equal(t, tc.want, ok)
		})
	}
}

func TestHandlePodUpdatesAllocatesEveryChange(t *testing.T) {
	for name, update := range map[string]func(*v1.Pod){
		"added container without resources": func(pod *v1.Pod) {
			pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: "new", Image: "i"})
		},
		"removed container":                     func(pod *v1.Pod) { pod.Spec.Containers = pod.Spec.Containers[1:] },
		"changed image":                         func(pod *v1.Pod) { pod.Spec.Containers[0].Image = "j" },
		"changed image of an init container":    func(pod *v1.Pod) { pod.Spec.InitContainers[0].Image = "j" },
		"replaced container with the same name": func(pod *v1.Pod) { pod.Spec.Containers[0].Command = []string{"c"} },
		"reordered containers":                  func(pod *v1.Pod) { slices.Reverse(pod.Spec.Containers) },
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			tCtx := ktesting.Init(t)
			testKubelet := newTestKubeletExcludeAdmitHandlers(t, false, true)
			defer testKubelet.Cleanup()
			kl := testKubelet.kubelet
			pod := podOfContainers("main", "w")
			pod.Spec.InitContainers = []v1.Container{{Name: "init", Image: "i"}}
			kl.podManager.SetPods([]*v1.Pod{pod})
			require.NoError(t, kl.allocationManager.SetAllocatedResources(tCtx.Logger(), pod))
			updated := pod.DeepCopy()
			update(updated)
			allocated, pending := kl.allocationManager.UpdatePodFromAllocation(updated)
			require.True(t, pending)
			require.Empty(t, cmp.Diff(pod.Spec, allocated.Spec), "the spec should not change before allocation")

			kl.HandlePodUpdates(tCtx, []*v1.Pod{updated})

			allocated, pending = kl.allocationManager.UpdatePodFromAllocation(updated)
			assert.False(t, pending)
			assert.Empty(t, cmp.Diff(updated.Spec, allocated.Spec))
		})
	}
}

// After a kubelet restart, the pods of a source are added before the source is marked as seen.
func TestChangesWhileTheKubeletWasDownAreAllocated(t *testing.T) {
	for name, gateDisabled := range map[string]bool{"gate enabled": false, "gate disabled": true} {
		t.Run(name, func(t *testing.T) {
			if !gateDisabled {
				featurestesting.SetDynamicContainersDuringTest(t, true)
			}
			tCtx := ktesting.Init(t)
			testKubelet := newTestKubeletExcludeAdmitHandlers(t, false, true)
			defer testKubelet.Cleanup()
			kl := testKubelet.kubelet
			kl.sourcesReady = config.NewSourcesReady(func(seen sets.Set[string]) bool {
				return seen.HasAll(kubetypes.FileSource, kubetypes.ApiserverSource)
			})
			kl.allocationManager = allocation.NewInMemoryManager(tCtx.Logger(), kl.statusManager, kl.syncPodNow, kl.GetActivePods,
				kl.getAllocatablePodByUID, kl.sourcesReady, kl.recorder)
			pod := podOfContainers("main")
			pod.Spec.Containers[0].Resources = cpuRequest("1")
			require.NoError(t, kl.allocationManager.SetAllocatedResources(tCtx.Logger(), pod))
			updated := pod.DeepCopy()
			updated.Spec.Containers[0].Resources = cpuRequest("2")
			if !gateDisabled {
				updated.Spec.Containers = append(updated.Spec.Containers, v1.Container{Name: "new", Image: "i"})
			}
			iterate := func(update kubetypes.PodUpdate) {
				updates := make(chan kubetypes.PodUpdate, 1)
				updates <- update
				require.True(t, kl.syncLoopIteration(tCtx, updates, kl, nil, nil, nil))
			}

			iterate(kubetypes.PodUpdate{Op: kubetypes.ADD, Source: kubetypes.ApiserverSource, Pods: []*v1.Pod{updated}})
			assert.True(t, kl.allocationManager.HasPendingResizes(), "the update should wait until the static pod source is ready")

			iterate(kubetypes.PodUpdate{Op: kubetypes.ADD, Source: kubetypes.FileSource})
			assert.Equal(t, gateDisabled, kl.allocationManager.HasPendingResizes())
			allocated, pending := kl.allocationManager.UpdatePodFromAllocation(updated)
			assert.Equal(t, gateDisabled, pending)
			assert.Equal(t, gateDisabled, cmp.Diff(updated.Spec, allocated.Spec) != "")
		})
	}
}

// A container's resources are released when it terminates, not when it is removed from the spec.
func TestContainerTerminationRetriesDeferredUpdates(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := ktesting.Init(t)
	testKubelet := newTestKubeletExcludeAdmitHandlers(t, false, true)
	defer testKubelet.Cleanup()
	kl := testKubelet.kubelet

	other := podOfContainers("main")
	other.UID = "other"
	other.Name = "other"
	require.NoError(t, kl.allocationManager.SetAllocatedResources(tCtx.Logger(), other))
	other = other.DeepCopy()
	other.Spec.Containers[0].Image = "j"
	pod := podOfContainers("main")
	require.NoError(t, kl.allocationManager.SetAllocatedResources(tCtx.Logger(), pod))
	removed := v1.ContainerStatus{Name: "w", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}, AllocatedResources: cpuRequest("1").Requests}
	pod.Status.ContainerStatuses = []v1.ContainerStatus{removed}
	pod.Status.Conditions = []v1.PodCondition{{Type: v1.DynamicallyUpdated, Status: v1.ConditionTrue}}
	kl.podManager.SetPods([]*v1.Pod{pod, other})
	kl.allocationManager.PushPendingResize(tCtx.Logger(), other.UID)

	running := pod.DeepCopy()
	kl.HandlePodReconcile(tCtx, []*v1.Pod{running})
	assert.True(t, kl.allocationManager.HasPendingResizes(), "the update should be pending while the container runs")

	stopped := pod.DeepCopy()
	stopped.Status.ContainerStatuses[0].State = v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}
	kl.HandlePodReconcile(tCtx, []*v1.Pod{stopped})
	assert.False(t, kl.allocationManager.HasPendingResizes(), "the update should be allocated after the container terminates")
}

// A pod that the kubelet has not admitted has no allocated spec. The kubelet must not return the
// desired spec in its place.
func TestGetAllocatedPodByNameNeverReturnsDesiredPod(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tests := map[string]map[string]string{
		"API server pod": nil,
		"static pod":     {kubetypes.ConfigSourceAnnotationKey: kubetypes.FileSource},
	}
	for name, annotations := range tests {
		t.Run(name, func(t *testing.T) {
			tCtx := ktesting.Init(t)
			testKubelet := newTestKubelet(t, false)
			defer testKubelet.Cleanup()
			kl := testKubelet.kubelet
			pod := podWithUIDNameNsSpec("uid", "p", "ns", v1.PodSpec{
				NodeName:   testKubeletHostname,
				Containers: []v1.Container{{Name: "main", Image: "i", Resources: cpuRequest("1")}},
			})
			pod.Annotations = annotations
			kl.podManager.SetPods([]*v1.Pod{pod})

			got, err := kl.GetAllocatedPodByName("ns", "p")
			require.NoError(t, err)
			assert.Nil(t, got, "the pod should have no allocation")

			require.NoError(t, kl.allocationManager.SetAllocatedResources(tCtx.Logger(), pod))
			desired := pod.DeepCopy()
			desired.Spec.Containers[0].Resources = cpuRequest("2")
			kl.podManager.UpdatePod(desired)

			got, err = kl.GetAllocatedPodByName("ns", "p")
			require.NoError(t, err)
			require.NotNil(t, got)
			assert.Equal(t, pod.UID, got.UID)
			assert.Equal(t, pod.Spec.Containers, got.Spec.Containers)

			got, err = kl.GetAllocatedPodByName("ns", "other")
			require.NoError(t, err)
			assert.Nil(t, got, "no such pod")
		})
	}
}

func TestTranslatePodUID(t *testing.T) {
	_, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	static := podWithUIDNameNsSpec("static-uid", "p", "ns", v1.PodSpec{})
	static.Annotations = map[string]string{kubetypes.ConfigSourceAnnotationKey: kubetypes.FileSource}
	mirror := podWithUIDNameNsSpec("mirror-uid", "p", "ns", v1.PodSpec{})
	mirror.Annotations = map[string]string{
		kubetypes.ConfigSourceAnnotationKey: kubetypes.ApiserverSource,
		kubetypes.ConfigMirrorAnnotationKey: "static-uid",
	}
	kl.podManager.SetPods([]*v1.Pod{static, mirror})
	for uid, want := range map[types.UID]types.UID{"mirror-uid": "static-uid", "static-uid": "static-uid", "other": "other"} {
		assert.Equal(t, want, kl.TranslatePodUID(uid))
	}
}

// With DynamicContainers disabled, the kubelet behaves as upstream does.
func TestAllocatedPodWithGateDisabled(t *testing.T) {
	_, testKubelet := newDynamicKubelet(t, false)
	kl := testKubelet.kubelet
	pod := podOfContainers("main")
	mirror := podWithUIDNameNs("mirror-uid", "p", "ns")
	mirror.Annotations = map[string]string{kubetypes.ConfigSourceAnnotationKey: kubetypes.ApiserverSource, kubetypes.ConfigMirrorAnnotationKey: "uid"}
	kl.podManager.SetPods([]*v1.Pod{pod, mirror})

	got, err := kl.GetAllocatedPodByName("ns", "p")
	require.NoError(t, err)
	assert.Equal(t, pod, got, "pod without an allocation")
	assert.Equal(t, types.UID("mirror-uid"), kl.TranslatePodUID("mirror-uid"))
}

// The sync loop must not panic when a container disappears from a pod spec, regardless of feature
// gates.
func TestHandlePodUpdatesSurvivesRemovedContainer(t *testing.T) {
	for _, enabled := range []bool{false, true} {
		t.Run(fmt.Sprintf("DynamicContainers=%v", enabled), func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, enabled)
			kl := testKubelet.kubelet
			pod := podWithUIDNameNsSpec("uid", "p", "ns", v1.PodSpec{
				NodeName:   testKubeletHostname,
				Containers: []v1.Container{{Name: "main", Image: "i"}, {Name: "w", Image: "i", Resources: cpuRequest("1")}},
			})
			kl.podManager.SetPods([]*v1.Pod{pod})
			require.NoError(t, kl.allocationManager.SetAllocatedResources(tCtx.Logger(), pod))

			updated := pod.DeepCopy()
			updated.Spec.Containers = updated.Spec.Containers[:1]
			kl.HandlePodUpdates(tCtx, []*v1.Pod{updated})

			got, _ := kl.podManager.GetPodByUID(pod.UID)
			assert.Len(t, got.Spec.Containers, 1)
		})
	}
}
