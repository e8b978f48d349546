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

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// awaitsFinalStatus returns true until a dynamic pod has terminated. The kubelet learns of an exit
// in such a pod so early that it would delete an evicted container before reading the exit code.
func (kl *Kubelet) awaitsFinalStatus(podUID types.UID) bool {
	return kl.IsDynamicPod(podUID) && kl.podWorkers.CouldHaveRunningContainers(podUID)
}

// killPodAndOperations is killPod for a pod that may have operations in progress. A stop that is in
// progress continues, and gracePeriod can only shorten it.
func (kl *Kubelet) killPodAndOperations(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, runningPod kubecontainer.Pod, gracePeriod *int64) error {
	if !podStatus.Dynamic {
		return kl.killPod(ctx, pod, runningPod, gracePeriod)
	}
	kl.attachments.RemovePod(pod.UID)
	// An eviction passes the pod as it was when the eviction manager listed the pods.
	pod = kl.withUpdateCondition(pod, podStatus)
	if err := kl.killPod(ctx, pod, kl.dynamicRuntime.CancelStarts(ctx, podStatus), gracePeriod); err != nil {
		return err
	}
	podStatus.Operations.CancelAllAndWait(kubecontainer.ErrPodStopping)
	return nil
}

// withAllocationOf returns the runtime status with the same allocation as the status of the sync.
func withAllocationOf(pod *v1.Pod, podStatus, runtimeStatus *kubecontainer.PodStatus) *kubecontainer.PodStatus {
	if !podStatus.Dynamic {
		return runtimeStatus
	}
	return runtimeStatus.WithAllocation(pod, podStatus.AddedContainers, podStatus.Operations)
}
