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

// Package dynamicnode simulates a node that supports Dynamic Containers, for integration tests of
// controllers that watch pods.
package dynamicnode

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/dynamiccontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/kubelet/status"
	"k8s.io/utils/ptr"
)

// Name is the name of the node.
const Name = "dynamic-node"

// Create creates the node for the duration of the test.
func Create(tb testing.TB, client clientset.Interface) {
	tb.Helper()
	resources := v1.ResourceList{v1.ResourceCPU: resource.MustParse("4"), v1.ResourceMemory: resource.MustParse("4Gi")}
	node := &v1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: Name},
		Status:     v1.NodeStatus{DeclaredFeatures: []string{dynamiccontainers.Feature.Name()}, Allocatable: resources, Capacity: resources},
	}
	if _, err := client.CoreV1().Nodes().Create(tb.Context(), node, metav1.CreateOptions{}); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := client.CoreV1().Nodes().Delete(context.Background(), Name, metav1.DeleteOptions{}); err != nil {
			tb.Error(err)
		}
	})
}

// SetContainers replaces the regular containers of a running pod through pods/dynamic and returns
// the updated pod.
func SetContainers(tb testing.TB, client clientset.Interface, pod *v1.Pod, containers ...v1.Container) *v1.Pod {
	tb.Helper()
	pod = pod.DeepCopy()
	pod.Spec.Containers = containers
	var updated *v1.Pod
	if err := wait.PollUntilContextTimeout(tb.Context(), 50*time.Millisecond, wait.ForeverTestTimeout, true, func(ctx context.Context) (bool, error) {
		var err error
		updated, err = client.CoreV1().Pods(pod.Namespace).UpdateDynamic(ctx, pod.Name, pod, metav1.UpdateOptions{})
		if err != nil && strings.Contains(err.Error(), fmt.Sprintf("node %q not found", Name)) {
			return false, nil // The admission plugin's informer has not seen the node yet.
		}
		return err == nil, err
	}); err != nil {
		tb.Fatal(err)
	}
	return updated
}

// Report updates the pod's status as the kubelet would and returns the updated pod. Containers in
// the spec are reported as running and ready unless statuses has an entry for them. Removed
// containers are reported only if statuses has an entry for them.
func Report(tb testing.TB, client clientset.Interface, pod *v1.Pod, phase v1.PodPhase, statuses ...v1.ContainerStatus) *v1.Pod {
	tb.Helper()
	running := func(name string) v1.ContainerStatus {
		return v1.ContainerStatus{Name: name, Ready: true, Started: ptr.To(true), State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}}
	}
	pod, err := client.CoreV1().Pods(pod.Namespace).Get(tb.Context(), pod.Name, metav1.GetOptions{})
	if err != nil {
		tb.Fatal(err)
	}
	old := pod.Status
	pod.Status = v1.PodStatus{
		ObservedGeneration: pod.Generation,
		Phase:              phase,
		PodIP:              "10.0.0.1",
		PodIPs:             []v1.PodIP{{IP: "10.0.0.1"}},
		ContainerStatuses:  statuses,
		Conditions:         []v1.PodCondition{{Type: v1.PodInitialized, Status: v1.ConditionTrue}},
	}
	for _, container := range pod.Spec.InitContainers {
		pod.Status.InitContainerStatuses = append(pod.Status.InitContainerStatuses, running(container.Name))
	}
	for _, container := range pod.Spec.Containers {
		if _, given := podutil.GetContainerStatus(statuses, container.Name); !given {
			pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, running(container.Name))
		}
	}
	all := append(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses...)
	pod.Status.Conditions = append(pod.Status.Conditions,
		status.GenerateContainersReadyCondition(pod, &old, all, phase),
		status.GeneratePodReadyCondition(pod, &old, pod.Status.Conditions, all, phase))
	if pod, err = client.CoreV1().Pods(pod.Namespace).UpdateStatus(tb.Context(), pod, metav1.UpdateOptions{}); err != nil {
		tb.Fatal(err)
	}
	return pod
}

// Unallocated returns the status of an added container that the kubelet has not allocated.
func Unallocated(name string) v1.ContainerStatus {
	return waiting(name, v1.ContainerReasonUnallocated)
}

// Creating returns the status of a container that is allocated but has not started.
func Creating(name string) v1.ContainerStatus {
	return waiting(name, "ContainerCreating")
}

func waiting(name, reason string) v1.ContainerStatus {
	return v1.ContainerStatus{Name: name, State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: reason}}}
}

// Terminated returns the status of a container that has exited.
func Terminated(name string, exitCode, restarts int32) v1.ContainerStatus {
	return v1.ContainerStatus{Name: name, RestartCount: restarts, State: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ExitCode: exitCode}}}
}
