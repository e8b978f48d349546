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
	"context"
	"testing"
	"time"

	cadvisorapi "github.com/google/cadvisor/lib/model"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/allocation"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	"k8s.io/kubernetes/pkg/kubelet/cm/containermap"
	"k8s.io/kubernetes/pkg/kubelet/cm/cpumanager"
	"k8s.io/kubernetes/pkg/kubelet/cm/topologymanager"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/lifecycle"
	"k8s.io/kubernetes/test/utils/ktesting"
	"k8s.io/utils/cpuset"
)

// allocateAll allocates the pods in order, and makes the last one the desired pod.
func allocateAll(tCtx ktesting.TContext, kl *Kubelet, pods ...*v1.Pod) {
	for _, pod := range pods {
		require.NoError(tCtx, kl.allocationManager.SetAllocatedResources(tCtx.Logger(), pod))
		kl.podManager.SetPods([]*v1.Pod{pod})
	}
}

func TestPodViews(t *testing.T) {
	tCtx, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	kl.dynamicRuntime = &fakeDynamicRuntime{held: []v1.Container{{Name: "main"}, {Name: "terminating"}}}
	allocateAll(tCtx, kl, podOfContainers("main", "terminating"), podOfContainers("main", "w"))
	desired := podOfContainers("main", "unallocated")
	kl.podManager.SetPods([]*v1.Pod{desired})

	want := []string{"main", "w", "terminating"}
	assert.Equal(t, want, containerNames(kl.getPodsWithHeldContainers()[0]), "resource managers")
	assert.Equal(t, want, containerNames(kl.getAllocatedPods()[0]), "eviction and preemption")
	provider := &kubeletPodsProvider{kl: kl}
	byName, _ := provider.GetPodByName("ns", "p")
	for _, pod := range []*v1.Pod{provider.GetActivePods()[0], provider.GetPods()[0], byName} {
		assert.Equal(t, want, containerNames(pod), "pod resources API")
	}
	forStatus, _ := (&statusPodManager{PodManager: kl.podManager, kl: kl}).GetPodByUID(desired.UID)
	assert.Equal(t, []string{"main", "w"}, containerNames(forStatus), "status manager")
	assert.Equal(t, []string{"main", "unallocated"}, containerNames(desired), "the desired pod must not be modified")
}

func TestWithHeldRequests(t *testing.T) {
	pod := podOfContainers("main")
	pod.Spec.Containers[0].Resources = cpuRequest("2")
	pod.Spec.Overhead = cpuRequest("100m").Requests
	for held, want := range map[string]string{"1": "2100m", "3": "3100m"} {
		charged := withHeldRequests(pod, v1.PodSpec{Containers: []v1.Container{{Name: "old", Resources: cpuRequest(held)}}})
		got := kubecontainer.PodRequests(charged)
		assert.Equal(t, want, got.Cpu().String(), "CPU of a pod that holds %s", held)
	}
}

func TestStatusReportsHeldRequests(t *testing.T) {
	tCtx, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	kl.dynamicRuntime = &fakeDynamicRuntime{held: []v1.Container{{Name: "main", Resources: cpuRequest("1")}, {Name: "removed", Resources: cpuRequest("2")}}}
	pod := podOfContainers("main")
	pod.Spec.Containers[0].Resources = cpuRequest("1")
	status := kl.generateAPIPodStatus(tCtx, pod, asDynamic(pod, statusOfMain(), nil), false)
	assert.Equal(t, "3", status.AllocatedResources.Cpu().String())
}

func guaranteed(name string, cpu string) v1.Container {
	resources := v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu), v1.ResourceMemory: resource.MustParse("1Mi")}
	return v1.Container{Name: name, Image: "i", Resources: v1.ResourceRequirements{Requests: resources, Limits: resources}}
}

// startStaticCPUManager starts a manager with the static policy on a node with four cores, one of
// which is reserved for the system.
func startStaticCPUManager(tCtx ktesting.TContext, kl *Kubelet, activePods cm.ActivePodsFunc, stateDir string) cpumanager.Manager {
	machine := &cadvisorapi.MachineInfo{NumCores: 4, Topology: []cadvisorapi.Node{{}}}
	for i := range machine.NumCores {
		machine.Topology[0].Cores = append(machine.Topology[0].Cores, cadvisorapi.Core{Id: i, Threads: []int{i}})
	}
	manager, err := cpumanager.NewManager(tCtx.Logger(), string(cpumanager.PolicyStatic), nil, time.Hour, machine, cpuset.New(),
		v1.ResourceList{v1.ResourceCPU: resource.MustParse("1")}, stateDir, topologymanager.NewFakeManager(tCtx.Logger()))
	require.NoError(tCtx, err)
	require.NoError(tCtx, manager.Start(tCtx, cpumanager.ActivePodsFunc(activePods), kl.sourcesReady, kl.statusManager, nil, containermap.NewContainerMap()))
	return manager
}

func allocateCPUs(ctx context.Context, manager cpumanager.Manager, pod *v1.Pod, operation lifecycle.Operation) error {
	for i := range pod.Spec.Containers {
		if err := manager.Allocate(ctx, pod, &pod.Spec.Containers[i], operation); err != nil {
			return err
		}
	}
	return nil
}

// cpuAllocator is the admission handler that gives containers their exclusive CPUs.
type cpuAllocator struct{ manager cpumanager.Manager }

func (a *cpuAllocator) Admit(ctx context.Context, attrs *lifecycle.PodAdmitAttributes) lifecycle.PodAdmitResult {
	if err := allocateCPUs(ctx, a.manager, attrs.Pod, attrs.Operation); err != nil {
		return lifecycle.PodAdmitResult{Reason: "NoCPUs", Message: err.Error()}
	}
	return lifecycle.PodAdmitResult{Admit: true}
}

// newKubeletWithExclusiveCPUs returns a kubelet with a pod whose container "main" has one exclusive
// CPU. Two more CPUs are available.
func newKubeletWithExclusiveCPUs(t *testing.T) (ktesting.TContext, *Kubelet, cpumanager.Manager, *v1.Pod) {
	t.Helper()
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := ktesting.Init(t)
	testKubelet := newTestKubeletExcludeAdmitHandlers(t, false /* controllerAttachDetachEnabled */, true /* sourcesReady */)
	t.Cleanup(testKubelet.Cleanup)
	kl := testKubelet.kubelet
	kl.dynamicRuntime = &fakeDynamicRuntime{}
	pod := podOfContainers()
	pod.Spec.Containers = []v1.Container{guaranteed("main", "1")}
	pod.Status.QOSClass = v1.PodQOSGuaranteed
	kl.podManager.SetPods([]*v1.Pod{pod})
	require.NoError(t, kl.allocationManager.SetAllocatedResources(tCtx.Logger(), pod))
	manager := startStaticCPUManager(tCtx, kl, startContainerManager(tCtx, kl), t.TempDir())
	require.NoError(t, allocateCPUs(tCtx, manager, pod, lifecycle.AddOperation))
	kl.allocationManager.AddPodAdmitHandlers(lifecycle.PodAdmitHandlers{lifecycle.WithAddedContainers(&cpuAllocator{manager})})
	return tCtx, kl, manager, pod
}

func TestAddedContainersGetExclusiveCPUs(t *testing.T) {
	tCtx, kl, manager, pod := newKubeletWithExclusiveCPUs(t)
	main := manager.GetExclusiveCPUs(string(pod.UID), "main")

	for name, tc := range map[string]struct {
		added []string
		want  []int
	}{
		"one more than there are CPUs": {[]string{"a", "b", "c"}, []int{0, 0, 0}},
		"as many as there are":         {[]string{"a", "b"}, []int{1, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			desired := pod.DeepCopy()
			desired.Generation++
			for _, name := range tc.added {
				desired.Spec.Containers = append(desired.Spec.Containers, guaranteed(name, "1"))
			}
			kl.podManager.SetPods([]*v1.Pod{desired})
			kl.allocationManager.PushPendingResize(tCtx.Logger(), pod.UID)
			kl.allocationManager.RetryPendingResizes(tCtx, allocation.TriggerReasonPodUpdated)
			// The next allocation releases the CPUs of a rejected update.
			require.NoError(t, allocateCPUs(tCtx, manager, pod, lifecycle.AddOperation))

			all := main
			var got []int
			for _, name := range tc.added {
				cpus := manager.GetExclusiveCPUs(string(pod.UID), name)
				require.True(t, all.Intersection(cpus).IsEmpty(), "CPUs of %s are those of another container", name)
				all = all.Union(cpus)
				got = append(got, cpus.Size())
			}
			require.Equal(t, tc.want, got)
			require.Equal(t, main, manager.GetExclusiveCPUs(string(pod.UID), "main"))
			require.NoError(t, kl.allocationManager.SetAllocatedResources(tCtx.Logger(), pod))
		})
	}
}

// The name of a container that never ran can be reused immediately.
func TestExclusiveCPUsOfReusedName(t *testing.T) {
	tCtx, kl, manager, pod := newKubeletWithExclusiveCPUs(t)
	main := manager.GetExclusiveCPUs(string(pod.UID), "main")

	for _, added := range [][]v1.Container{{guaranteed("w", "1")}, nil, {guaranteed("w", "2")}} {
		pod = pod.DeepCopy()
		pod.Generation++
		pod.Spec.Containers = append(pod.Spec.Containers[:1], added...)
		kl.podManager.SetPods([]*v1.Pod{pod})
		kl.allocationManager.PushPendingResize(tCtx.Logger(), pod.UID)
		kl.allocationManager.RetryPendingResizes(tCtx, allocation.TriggerReasonPodUpdated)
	}
	require.Equal(t, 2, manager.GetExclusiveCPUs(string(pod.UID), "w").Size())
	require.Equal(t, main, manager.GetExclusiveCPUs(string(pod.UID), "main"))
}

// See https://github.com/kubernetes/kubernetes/issues/103952 for CPUs that were released too early.
func TestRemovedContainerHoldsExclusiveCPUs(t *testing.T) {
	tCtx, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	pod := podOfContainers()
	pod.Spec.Containers = []v1.Container{guaranteed("main", "1"), guaranteed("w", "2")}
	pod.Status.QOSClass = v1.PodQOSGuaranteed
	withoutW := pod.DeepCopy()
	withoutW.Spec.Containers = withoutW.Spec.Containers[:1]
	other := podWithUIDNameNs("other", "other", "ns")
	other.Spec.Containers = []v1.Container{guaranteed("main", "2")}
	other.Status = v1.PodStatus{Phase: v1.PodRunning, QOSClass: v1.PodQOSGuaranteed}

	stateDir := t.TempDir()
	activePods := startContainerManager(tCtx, kl)
	start := func() cpumanager.Manager { return startStaticCPUManager(tCtx, kl, activePods, stateDir) }
	allocate := func(manager cpumanager.Manager, pod *v1.Pod) error {
		return allocateCPUs(tCtx, manager, pod, lifecycle.AddOperation)
	}
	runtime := &fakeDynamicRuntime{held: pod.Spec.Containers}
	kl.dynamicRuntime = runtime

	kl.podManager.SetPods([]*v1.Pod{pod})
	require.NoError(t, kl.allocationManager.SetAllocatedResources(tCtx.Logger(), pod))
	manager := start()
	require.NoError(t, allocate(manager, pod))
	main := manager.GetExclusiveCPUs("uid", "main")
	w := manager.GetExclusiveCPUs("uid", "w")
	require.Equal(t, []int{1, 2}, []int{main.Size(), w.Size()})

	for _, step := range []struct {
		name   string
		change func()
	}{
		{"removed in the API", func() { kl.podManager.SetPods([]*v1.Pod{withoutW, other}) }},
		{"removal allocated", func() {
			require.NoError(t, kl.allocationManager.SetAllocatedResources(tCtx.Logger(), withoutW))
		}},
		{"kubelet restarted", func() { manager = start() }},
	} {
		step.change()
		require.Error(t, allocate(manager, other), "%s: there must be no CPUs for another pod", step.name)
		require.Equal(t, []cpuset.CPUSet{main, w}, []cpuset.CPUSet{manager.GetExclusiveCPUs("uid", "main"), manager.GetExclusiveCPUs("uid", "w")}, step.name)
	}

	runtime.setHeld(withoutW.Spec.Containers)
	require.NoError(t, allocate(manager, other), "the CPUs must be available after the container has exited")
	require.Equal(t, []cpuset.CPUSet{main, w}, []cpuset.CPUSet{manager.GetExclusiveCPUs("uid", "main"), manager.GetExclusiveCPUs("other", "main")})
}
