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
	"fmt"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// waitForRoom lets those containers of the pod wait that are to be started and that the node has no room
// for before removed ones have stopped. The exit of one triggers the sync that starts them.
func (kl *Kubelet) waitForRoom(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus) {
	if room := kl.roomOf(ctx, pod, podStatus); room != nil {
		podStatus.Containers.WaitForRoom(pod, room)
	}
}

// withinRoom returns the pod with the resources that the node has room for: containers that run grow into
// what removed ones of their pod had when those have stopped.
func (kl *Kubelet) withinRoom(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus) *v1.Pod {
	if room := kl.roomOf(ctx, pod, podStatus); room != nil {
		return podStatus.Containers.WithinRoom(pod, room)
	}
	return pod
}

// roomOf returns what the pod can have of the node while containers of it are being stopped, and nil if
// none is: it can have all that is allocated to it then.
func (kl *Kubelet) roomOf(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus) *kubecontainer.Room {
	if !kubecontainer.AllocatesPodSpec(pod) || len(podStatus.Containers.Stopping()) == 0 {
		return nil
	}
	return &kubecontainer.Room{
		Generations: kl.GetContainerGenerations(pod.UID),
		Requests: sync.OnceValue(func() v1.ResourceList {
			node, err := kl.getNodeAnyWay(ctx)
			if err != nil {
				klog.FromContext(ctx).Error(err, "Failed to get node, limiting the pod to its allocated resources", "pod", klog.KObj(pod))
				node = &v1.Node{}
			}
			return kl.allocationManager.GetRoom(pod, node.Status.Allocatable)
		}),
		Actuated: func(containerName string) (v1.ResourceRequirements, bool) {
			return kl.dynamicRuntime.GetActuatedResources(pod.UID, containerName)
		},
	}
}

// maxNamedContainers bounds the messages of container statuses.
const maxNamedContainers = 3

// describeWait says what a container waits for that lacks the resource.
func (kl *Kubelet) describeWait(podUID types.UID, podStatus *kubecontainer.PodStatus, missing v1.ResourceName) string {
	var holders []string
	for _, name := range podStatus.Containers.Stopping() {
		if actuated, ok := kl.dynamicRuntime.GetActuatedResources(podUID, name); ok && !actuated.Requests.Name(missing, "").IsZero() {
			holders = append(holders, fmt.Sprintf("%q", name))
		}
	}
	if more := len(holders) - maxNamedContainers; more > 0 {
		holders = append(holders[:maxNamedContainers], fmt.Sprintf("%d more", more))
	}
	return fmt.Sprintf("Insufficient %s: waiting for removed containers to terminate: %s", missing, strings.Join(holders, ", "))
}
