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

package lifecycle

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/kubernetes/test/utils/ktesting"

	schedulerframework "k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/nodeaffinity"
)

func podWith(containers ...v1.Container) *v1.Pod {
	return &v1.Pod{Spec: v1.PodSpec{Containers: containers}, Status: v1.PodStatus{Phase: v1.PodRunning}}
}

func requesting(name, cpu string) v1.Container {
	return v1.Container{Name: name, Resources: v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu)}}}
}

// noAppArmorValidator rejects pods with AppArmor profiles, like a host without AppArmor.
type noAppArmorValidator struct{}

func (noAppArmorValidator) ValidateHost() error { return nil }
func (noAppArmorValidator) Validate(pod *v1.Pod) error {
	for _, c := range pod.Spec.Containers {
		if c.SecurityContext != nil && c.SecurityContext.AppArmorProfile != nil {
			return errors.New("not enabled on the host: " + c.Name)
		}
	}
	return nil
}

func TestAppArmorOfAddedContainers(t *testing.T) {
	confined := func(name string) v1.Container {
		return v1.Container{Name: name, SecurityContext: &v1.SecurityContext{AppArmorProfile: &v1.AppArmorProfile{Type: v1.AppArmorProfileTypeRuntimeDefault}}}
	}
	for name, tc := range map[string]struct {
		allocated, pod *v1.Pod
		want           bool
	}{
		"resize without added containers":   {allocated: podWith(confined("main")), pod: podWith(confined("main")), want: true},
		"removed container":                 {allocated: podWith(confined("main"), confined("w")), pod: podWith(confined("main")), want: true},
		"added container without a profile": {allocated: podWith(confined("main")), pod: podWith(confined("main"), v1.Container{Name: "w"}), want: true},
		"replaced container with a profile": {allocated: podWith(v1.Container{Name: "main"}), pod: podWith(confined("main"))},
		"added container with a profile":    {allocated: podWith(confined("main")), pod: podWith(confined("main"), confined("w"))},
		"only resources are allocated":      {pod: podWith(confined("main"), confined("w")), want: true},
	} {
		t.Run(name, func(t *testing.T) {
			attrs := &PodAdmitAttributes{Pod: tc.pod, AllocatedPod: tc.allocated, Operation: ResizeOperation}
			result := NewAppArmorAdmitHandler(noAppArmorValidator{}).Admit(context.Background(), attrs)
			assert.Equal(t, tc.want, result.Admit, result.Message)
		})
	}
}

// The node has 4 CPUs, and another pod requests 500m.
func TestCapacityAdmissionForContainerUpdates(t *testing.T) {
	withTerminating := func(pod *v1.Pod) *v1.Pod {
		pod.Status.ContainerStatuses = []v1.ContainerStatus{{
			Name: "gone", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}},
			AllocatedResources: v1.ResourceList{v1.ResourceCPU: resource.MustParse("3")},
		}}
		return pod
	}
	// The node no longer has the selected label.
	withNodeSelector := func(pod *v1.Pod) *v1.Pod {
		pod.Spec.NodeSelector = map[string]string{"pool": "a"}
		return pod
	}
	allocated := podWith(requesting("main", "1"), requesting("w", "2"))
	for name, tc := range map[string]struct {
		allocated, pod *v1.Pod
		want           string
	}{
		"fits":                                        {allocated: allocated, pod: podWith(requesting("main", "1"), requesting("w", "2"), requesting("new", "500m"))},
		"does not fit because of the other pod":       {allocated: allocated, pod: podWith(requesting("main", "1"), requesting("w", "2"), requesting("new", "1")), want: OutOfCPU},
		"does not fit on the node":                    {allocated: allocated, pod: podWith(requesting("main", "1"), requesting("w", "2"), requesting("new", "2")), want: ExceedsNodeAllocatable},
		"replacement that fits":                       {allocated: allocated, pod: podWith(requesting("main", "1"), requesting("new", "2500m"))},
		"replacement that exceeds available capacity": {allocated: allocated, pod: podWith(requesting("main", "1"), requesting("new", "2600m")), want: OutOfCPU},
		"replacement that exceeds node allocatable":   {allocated: allocated, pod: podWith(requesting("main", "1"), requesting("new", "3100m")), want: ExceedsNodeAllocatable},
		"existing container grows into the resources of a removed container": {allocated: allocated, pod: podWith(requesting("main", "3500m"))},
		"fits after a terminating container exits":                           {allocated: podWith(requesting("main", "1")), pod: withTerminating(podWith(requesting("main", "1"), requesting("new", "2")))},
		"too large even after a terminating container exits":                 {allocated: podWith(requesting("main", "1")), pod: withTerminating(podWith(requesting("main", "1"), requesting("new", "3100m"))), want: ExceedsNodeAllocatable},
		"same-size replacement on a node that has become too small":          {allocated: podWith(requesting("main", "1"), requesting("w", "4")), pod: podWith(requesting("main", "1"), requesting("new", "4"))},
		"only resources are allocated":                                       {pod: withTerminating(podWith(requesting("main", "1"), requesting("new", "1")))},
		"node no longer matches the node selector":                           {allocated: withNodeSelector(podWith(requesting("main", "1"))), pod: withNodeSelector(podWith(requesting("main", "1"), requesting("new", "1")))},
		"new pod whose node selector does not match":                         {pod: withNodeSelector(podWith(requesting("main", "1"))), want: nodeaffinity.Name},
		"only resources are allocated, too large":                            {pod: podWith(requesting("main", "5")), want: OutOfCPU},
	} {
		t.Run(name, func(t *testing.T) {
			_, tCtx := ktesting.NewTestContext(t)
			getNode := func(context.Context, bool) (*v1.Node, error) {
				return &v1.Node{Status: v1.NodeStatus{Allocatable: v1.ResourceList{
					v1.ResourceCPU: resource.MustParse("4"), v1.ResourcePods: resource.MustParse("10"),
				}}}, nil
			}
			updatePluginResources := func(*schedulerframework.NodeInfo, *PodAdmitAttributes) error { return nil }
			handler := NewPredicateAdmitHandler(getNode, NewAdmissionFailureHandlerStub(), updatePluginResources)
			other := podWith(requesting("other", "500m"))
			before := tc.pod.DeepCopy()
			result := handler.Admit(tCtx, &PodAdmitAttributes{Pod: tc.pod, AllocatedPod: tc.allocated, OtherPods: []*v1.Pod{other}, Operation: ResizeOperation})
			assert.Equal(t, tc.want, result.Reason, result.Message)
			assert.Equal(t, before, tc.pod, "the pod should not be modified")
		})
	}
}

const gpu v1.ResourceName = "example.com/gpu"

// admissionRecorder records the last admission request. Like the device manager, it rejects GPU
// requests if no GPU is healthy.
type admissionRecorder struct {
	hasNoGPU  bool
	operation Operation
	pod       *v1.Pod
}

func (r *admissionRecorder) Admit(_ context.Context, attrs *PodAdmitAttributes) PodAdmitResult {
	r.operation = attrs.Operation
	r.pod = attrs.Pod
	_, requestsGPU := attrs.Pod.Spec.Containers[0].Resources.Limits[gpu]
	return PodAdmitResult{Admit: !requestsGPU || !r.hasNoGPU}
}

func TestExclusiveResourcesAreGivenToAddedContainers(t *testing.T) {
	pod := func(names ...string) *v1.Pod {
		pod := &v1.Pod{}
		for _, name := range names {
			pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: name})
		}
		return pod
	}
	asGuaranteed := func(pod *v1.Pod) *v1.Pod {
		pod.Status.QOSClass = v1.PodQOSGuaranteed
		return pod
	}
	for name, tc := range map[string]struct {
		attrs PodAdmitAttributes
		want  Operation
	}{
		"new pod":           {PodAdmitAttributes{Pod: pod("a"), Operation: AddOperation}, AddOperation},
		"resize":            {PodAdmitAttributes{Pod: pod("a"), Operation: ResizeOperation}, ResizeOperation},
		"added container":   {PodAdmitAttributes{Pod: asGuaranteed(pod("a", "b")), AllocatedPod: pod("a"), Operation: ResizeOperation}, AddOperation},
		"removed container": {PodAdmitAttributes{Pod: pod("a"), AllocatedPod: pod("a", "b"), Operation: ResizeOperation}, ResizeOperation},
		"added container in a pod that is not Guaranteed": {PodAdmitAttributes{Pod: pod("a", "b"), AllocatedPod: pod("a"), Operation: ResizeOperation}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			recorder := &admissionRecorder{}
			before := tc.attrs.Operation
			WithAddedContainers(recorder).Admit(context.Background(), &tc.attrs)
			if recorder.operation != tc.want {
				t.Errorf("got operation %q, want %q", recorder.operation, tc.want)
			}
			if tc.attrs.Operation != before {
				t.Errorf("the shared admission attributes were modified")
			}
		})
	}
}

// The CPU manager and the memory manager track every started container until they handle an
// admission request.
func TestStaleStateIsRemovedPeriodically(t *testing.T) {
	calls := 0
	handler := WithAddedContainers(podAdmitHandlerFunc(func() PodAdmitResult {
		calls++
		return PodAdmitResult{Admit: true}
	}))
	allocated := podWith(v1.Container{Name: "main"})
	pod := podWith(v1.Container{Name: "main"}, v1.Container{Name: "w"})
	for range 2 * staleStateCleanupInterval {
		if result := handler.Admit(t.Context(), &PodAdmitAttributes{Pod: pod, AllocatedPod: allocated, Operation: ResizeOperation}); !result.Admit {
			t.Fatalf("unexpected result %v", result)
		}
	}
	assert.Equal(t, 2, calls)
}

// While no device is healthy, the device manager rejects every container that requests one, even if
// the container already has it.
func TestUnhealthyDevicesDoNotBlockAdditions(t *testing.T) {
	withGPU := func(c v1.Container) v1.Container {
		c.Resources.Requests[gpu] = resource.MustParse("1")
		c.Resources.Limits = v1.ResourceList{gpu: resource.MustParse("1")}
		return c
	}
	allocated := podWith(withGPU(requesting("main", "1")))
	allocated.Status.QOSClass = v1.PodQOSGuaranteed
	allocated.Spec.InitContainers = []v1.Container{withGPU(requesting("init", "2"))}
	pod := allocated.DeepCopy()
	pod.Spec.Containers = append(pod.Spec.Containers, requesting("new", "3"))
	before := pod.DeepCopy()

	recorder := &admissionRecorder{}
	attrs := &PodAdmitAttributes{Pod: pod, AllocatedPod: allocated, Operation: ResizeOperation}
	assert.True(t, WithAddedContainers(recorder).Admit(t.Context(), attrs).Admit)
	assert.Equal(t, before, recorder.pod, "the first attempt should include the devices, for topology alignment")

	recorder.hasNoGPU = true
	assert.True(t, WithAddedContainers(recorder).Admit(t.Context(), attrs).Admit)
	got := map[string]v1.ResourceRequirements{}
	for _, c := range append(recorder.pod.Spec.InitContainers, recorder.pod.Spec.Containers...) {
		got[c.Name] = c.Resources
	}
	cpu := func(quantity string) v1.ResourceList {
		return v1.ResourceList{v1.ResourceCPU: resource.MustParse(quantity)}
	}
	assert.Equal(t, map[string]v1.ResourceRequirements{
		"init": {Requests: cpu("2"), Limits: v1.ResourceList{}},
		"main": {Requests: cpu("1"), Limits: v1.ResourceList{}},
		"new":  {Requests: cpu("3")},
	}, got)
	assert.Equal(t, before, pod, "the original pod should not be modified")
}

func TestExclusiveResourceRejectionMessage(t *testing.T) {
	rejectAll := podAdmitHandlerFunc(func() PodAdmitResult { return PodAdmitResult{Message: "not enough cpus available"} })
	main := requesting("main", "1")
	old := requesting("old", "1")
	added := requesting("new", "1")
	asGuaranteed := func(containers ...v1.Container) *v1.Pod {
		pod := podWith(containers...)
		pod.Status.QOSClass = v1.PodQOSGuaranteed
		return pod
	}
	for name, tc := range map[string]struct {
		allocated, pod *v1.Pod
		want           string
	}{
		"replacement": {podWith(main, old), asGuaranteed(main, added), "not enough cpus available; exclusively allocated resources are released only after the removed containers terminate: remove them first, then add containers in a separate update"},
		"addition":    {podWith(main), asGuaranteed(main, added), "not enough cpus available"},
	} {
		t.Run(name, func(t *testing.T) {
			result := WithAddedContainers(rejectAll).Admit(t.Context(), &PodAdmitAttributes{AllocatedPod: tc.allocated, Pod: tc.pod})
			assert.Equal(t, tc.want, result.Message)
		})
	}
}

type podAdmitHandlerFunc func() PodAdmitResult

func (f podAdmitHandlerFunc) Admit(context.Context, *PodAdmitAttributes) PodAdmitResult { return f() }

func TestQuantitiesOfInsufficientResources(t *testing.T) {
	for name, tc := range map[string]struct {
		allocated *v1.Pod
		err       InsufficientResourceError
		want      string
	}{
		"cpu": {podWith(), InsufficientResourceError{ResourceName: v1.ResourceCPU, Requested: 2210, Used: 1000, Capacity: 4000},
			"Node didn't have enough resource: cpu, requested: 2210m, used: 1, capacity: 4"},
		"memory": {podWith(), InsufficientResourceError{ResourceName: v1.ResourceMemory, Requested: 4500 << 20, Used: 0, Capacity: 4 << 30},
			"Node didn't have enough resource: memory, requested: 4500Mi, used: 0, capacity: 4Gi"},
		"pods": {podWith(), InsufficientResourceError{ResourceName: v1.ResourcePods, Requested: 1, Used: 1000, Capacity: 1000},
			"Node didn't have enough resource: pods, requested: 1, used: 1000, capacity: 1000"},
		"only resources are allocated": {nil, InsufficientResourceError{ResourceName: v1.ResourceCPU, Requested: 2210, Used: 1000, Capacity: 4000},
			"Node didn't have enough resource: cpu, requested: 2210, used: 1000, capacity: 4000"},
	} {
		t.Run(name, func(t *testing.T) {
			attrs := &PodAdmitAttributes{AllocatedPod: tc.allocated}
			assert.Equal(t, tc.want, attrs.describe(&tc.err))
		})
	}
}
