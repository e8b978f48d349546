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
	"slices"
	"sync"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/operations"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func podOfContainers(names ...string) *v1.Pod {
	pod := podWithUIDNameNs("uid", "p", "ns")
	for _, name := range names {
		pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: name, Image: "i"})
	}
	pod.Status = v1.PodStatus{Phase: v1.PodRunning}
	return pod
}

func containerNames(pod *v1.Pod) []string {
	var names []string
	for _, c := range pod.Spec.Containers {
		names = append(names, c.Name)
	}
	return names
}

// statusOfMain returns a pod status with one running container named "main".
func statusOfMain() *kubecontainer.PodStatus {
	statuses := []*kubecontainer.Status{{Name: "main", State: kubecontainer.ContainerStateRunning}}
	return &kubecontainer.PodStatus{ID: "uid", ContainerStatuses: statuses, ActiveContainerStatuses: statuses}
}

// newDynamicKubelet returns a test kubelet with the feature gate enabled or disabled, and registers
// its cleanup.
func newDynamicKubelet(t *testing.T, enabled bool) (ktesting.TContext, *TestKubelet) {
	t.Helper()
	featurestesting.SetDynamicContainersDuringTest(t, enabled)
	tCtx := ktesting.Init(t)
	testKubelet := newTestKubelet(t, false /* controllerAttachDetachEnabled */)
	t.Cleanup(testKubelet.Cleanup)
	testKubelet.kubelet.dynamicRuntime = &fakeDynamicRuntime{}
	return tCtx, testKubelet
}

func cpuRequest(cpu string) v1.ResourceRequirements {
	return v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu)}}
}

// asDynamic returns the status that the pod worker passes to the sync of a dynamic pod.
func asDynamic(pod *v1.Pod, podStatus *kubecontainer.PodStatus, added map[string]int64) *kubecontainer.PodStatus {
	ops := operations.NewTracker[*kubecontainer.ContainerOperation](func() {})
	ops.Detach()
	return podStatus.WithAllocation(pod, added, ops)
}

// fakeDynamicRuntime reports the same held resources for every pod.
type fakeDynamicRuntime struct {
	kubecontainer.DynamicRuntime
	lock sync.Mutex
	held []v1.Container
	// podCgroupError is the error in every SyncPlan.
	podCgroupError error
}

func (r *fakeDynamicRuntime) setHeld(held []v1.Container) {
	r.lock.Lock()
	defer r.lock.Unlock()
	r.held = held
}

func (r *fakeDynamicRuntime) PreparePodSync(_ context.Context, pod *v1.Pod, _ *kubecontainer.PodStatus, _ *v1.PodStatus) kubecontainer.SyncPlan {
	return kubecontainer.SyncPlan{PodToActuate: pod, PodCgroupError: r.podCgroupError}
}

func (r *fakeDynamicRuntime) GetHeldResources(*v1.Pod) v1.PodSpec {
	r.lock.Lock()
	defer r.lock.Unlock()
	return v1.PodSpec{Containers: slices.Clone(r.held)}
}
