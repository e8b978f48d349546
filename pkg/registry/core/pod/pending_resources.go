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

package pod

import (
	v1 "k8s.io/api/core/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	resourcehelper "k8s.io/component-helpers/resource"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
	apiv1 "k8s.io/kubernetes/pkg/apis/core/v1"
)

// Quota and the scheduler charge a dynamically updated pod the larger of its spec and its pod-level
// status. The kubelet may have allocated a spec without having reported that yet. If an update
// replaces such a spec, the API server keeps its totals in the status until the kubelet has seen
// the update.

// reportPendingResources raises the pod-level status to the totals of the spec that the update
// replaces, unless the kubelet cannot have allocated that spec.
func reportPendingResources(newPod, oldPod *api.Pod) {
	if !pods.IsDynamicallyUpdated(newPod) {
		return
	}
	if oldPod.Status.Resources == nil || isInfeasible(oldPod) || newPod.Generation == oldPod.Generation {
		return
	}
	var old v1.Pod
	var totals api.ResourceRequirements
	// These conversions cannot fail.
	utilruntime.Must(apiv1.Convert_core_PodSpec_To_v1_PodSpec(&oldPod.Spec, &old.Spec, nil))
	utilruntime.Must(apiv1.Convert_v1_ResourceRequirements_To_core_ResourceRequirements(&v1.ResourceRequirements{
		Requests: resourcehelper.PodRequests(&old, resourcehelper.PodResourcesOptions{}),
		Limits:   resourcehelper.PodLimits(&old, resourcehelper.PodResourcesOptions{}),
	}, &totals, nil))
	raiseResources(&newPod.Status, totals.Requests, totals.Limits)
}

// preservePendingResources prevents a stale status update from lowering what
// reportPendingResources has written.
func preservePendingResources(newPod, oldPod *api.Pod) {
	if !pods.IsDynamicallyUpdated(oldPod) {
		return
	}
	if mayPrecedeAllocation(newPod, oldPod) && oldPod.Status.Resources != nil && newPod.Status.Resources != nil {
		raiseResources(&newPod.Status, oldPod.Status.AllocatedResources, oldPod.Status.Resources.Limits)
	}
}

// raiseResources raises the pod-level status to the given values. It does not add a limit, because
// a missing limit is the highest one. It replaces the fields, which the stored pod may share.
func raiseResources(status *api.PodStatus, requests, limits api.ResourceList) {
	status.AllocatedResources = status.AllocatedResources.DeepCopy()
	for name, request := range requests {
		if request.Cmp(status.AllocatedResources[name]) > 0 {
			if status.AllocatedResources == nil {
				status.AllocatedResources = api.ResourceList{}
			}
			status.AllocatedResources[name] = request
		}
	}
	status.Resources = status.Resources.DeepCopy()
	for name, current := range status.Resources.Limits {
		if limit := limits[name]; limit.Cmp(current) > 0 {
			status.Resources.Limits[name] = limit
		}
	}
}
