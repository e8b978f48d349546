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
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/podcontainers"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
)

// The DynamicallyUpdated condition tells the control plane which pods use pods/dynamic. It is the
// first in the list, because the kubelet would otherwise move it ahead of its own conditions.

// setDynamicallyUpdated sets the condition if an update of pods/dynamic is the first to add or
// remove a container or a volume, or to change resources.
func setDynamicallyUpdated(newPod, oldPod *api.Pod) {
	if pods.IsDynamicallyUpdated(oldPod) {
		return
	}
	containers := pods.DiffContainers(newPod.Spec.Containers, oldPod.Spec.Containers)
	volumes := pods.DiffVolumes(newPod.Spec.Volumes, oldPod.Spec.Volumes)
	if !containers.Any() && !volumes.Any() && !pods.IsResize(&newPod.Spec, &oldPod.Spec) {
		return
	}
	// There is no observedGeneration, because kubectl wait ignores a condition with an old one.
	prependCondition(newPod, api.PodCondition{
		Type:               api.DynamicallyUpdated,
		Status:             api.ConditionTrue,
		Reason:             podcontainers.ReasonSpecChanged,
		LastTransitionTime: metav1.Now(),
	})
}

// preserveDynamicallyUpdated keeps the stored condition, or its absence, in a status update. The
// condition selects how quota charges the pod, so this does not depend on a feature gate.
func preserveDynamicallyUpdated(newPod, oldPod *api.Pod) {
	matches := func(c api.PodCondition) bool { return c.Type == api.DynamicallyUpdated }
	newPod.Status.Conditions = slices.DeleteFunc(slices.Clone(newPod.Status.Conditions), matches)
	if i := slices.IndexFunc(oldPod.Status.Conditions, matches); i >= 0 {
		prependCondition(newPod, oldPod.Status.Conditions[i])
	}
}

// prependCondition replaces the pod's list of conditions, which the stored pod may share.
func prependCondition(pod *api.Pod, condition api.PodCondition) {
	pod.Status.Conditions = append([]api.PodCondition{condition}, pod.Status.Conditions...)
}
