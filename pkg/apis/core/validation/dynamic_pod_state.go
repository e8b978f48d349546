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

package validation

import (
	"fmt"
	"slices"

	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/kubernetes/pkg/apis/core"
	podshelper "k8s.io/kubernetes/pkg/apis/core/pods"
)

// validateStaticOrWindowsPodUpdate validates that an update to a mirror pod or a Windows pod makes
// none of the changes that pods/dynamic allows in addition to those of the main resource.
func validateStaticOrWindowsPodUpdate(newPod, oldPod *core.Pod) field.ErrorList {
	_, isMirror := oldPod.Annotations[core.MirrorPodAnnotationKey]
	isWindows := oldPod.Spec.OS != nil && oldPod.Spec.OS.Name == core.Windows
	if !isMirror && !isWindows {
		return nil
	}
	sameContainers := slices.EqualFunc(newPod.Spec.Containers, oldPod.Spec.Containers, sameName)
	sameResources := !podshelper.IsResize(&newPod.Spec, &oldPod.Spec)
	sameVolumes := apiequality.Semantic.DeepEqual(newPod.Spec.Volumes, oldPod.Spec.Volumes)
	if sameContainers && sameResources && sameVolumes {
		return nil
	}
	const detail = "cannot be resized, have volumes changed, or have containers added, removed or reordered"
	if isMirror {
		return field.ErrorList{field.Forbidden(field.NewPath("metadata", "annotations").Key(core.MirrorPodAnnotationKey),
			"static pods "+detail+"; edit the manifest on the node instead")}
	}
	return field.ErrorList{field.Forbidden(field.NewPath("spec", "os", "name"), "windows pods "+detail+"; create a new pod instead")}
}

// validatePodAcceptsChanges validates that the pod's current state allows additions and removals.
// subject is "containers" or "volumes".
func validatePodAcceptsChanges(pod *core.Pod, subject string) field.ErrorList {
	var allErrs field.ErrorList
	if pod.DeletionTimestamp != nil {
		allErrs = append(allErrs, field.Forbidden(field.NewPath("metadata", "deletionTimestamp"),
			subject+" cannot be added to or removed from a pod that is being deleted"))
	}
	if len(pod.Spec.NodeName) == 0 {
		allErrs = append(allErrs, field.Forbidden(field.NewPath("spec", "nodeName"),
			subject+" cannot be added to or removed from a pod that is not scheduled; wait until the pod is Running"))
	}
	switch pod.Status.Phase {
	case core.PodRunning:
		if !podIsInitialized(pod) {
			allErrs = append(allErrs, field.Forbidden(field.NewPath("status", "conditions"),
				subject+" cannot be added or removed before all init containers have completed; wait until the Initialized condition is True"))
		}
	case core.PodSucceeded, core.PodFailed:
		allErrs = append(allErrs, field.Forbidden(field.NewPath("status", "phase"),
			fmt.Sprintf("%s can only be added to or removed from a Running pod, but this pod is in terminal phase %s; create a new pod instead", subject, pod.Status.Phase)))
	default:
		allErrs = append(allErrs, field.Forbidden(field.NewPath("status", "phase"),
			fmt.Sprintf("%s can only be added to or removed from a Running pod, but this pod is %s; wait until it is Running", subject, pod.Status.Phase)))
	}
	return allErrs
}

func podIsInitialized(pod *core.Pod) bool {
	for i := range pod.Status.Conditions {
		if pod.Status.Conditions[i].Type == core.PodInitialized {
			return pod.Status.Conditions[i].Status == core.ConditionTrue
		}
	}
	return false
}
