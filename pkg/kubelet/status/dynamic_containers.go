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
	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// wasRemoved returns true if the terminated regular container has since been removed from the pod,
// even if a new container reuses its name. A new container has a restart count of 0 and a different
// or empty ID. wasRemoved returns false if the feature gate is disabled.
func wasRemoved(podSpec *v1.PodSpec, terminated *v1.ContainerStatus, newStatuses *v1.PodStatus) bool {
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		return false
	}
	if podcontainers.Find(podSpec.Containers, terminated.Name) == nil {
		return true
	}
	status, ok := podutil.GetContainerStatus(newStatuses.ContainerStatuses, terminated.Name)
	return ok && status.RestartCount == 0 && status.ContainerID != terminated.ContainerID
}

// AllContainersCouldRestart returns true if the spec has a RestartAllContainers rule, or if the
// previous status shows that such a rule has fired. The restart must complete even if the container
// with the rule has been removed since.
func AllContainersCouldRestart(podSpec *v1.PodSpec, previous *v1.PodStatus) bool {
	if podutil.AllContainersCouldRestart(podSpec) {
		return true
	}
	_, restarting := podutil.GetPodCondition(previous, v1.AllContainersRestarting)
	return restarting != nil && restarting.Status == v1.ConditionTrue
}

// isRemoved returns true if the feature gate is enabled and the container is not in the pod spec. A
// removed container is never ready, although its readiness probe runs until it exits.
func isRemoved(pod *v1.Pod, containerName string) bool {
	return kubecontainer.AllocatesPodSpec(pod) && kubecontainer.GetContainerSpec(pod, containerName) == nil
}

// pendingReasonChanged returns true if the feature gate is enabled and a pending update changed
// between Deferred and Infeasible. The pending resize metric is labeled by reason, so it must be
// updated.
func pendingReasonChanged(previous *v1.PodCondition, reason string) bool {
	return features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) && previous.Reason != reason
}
