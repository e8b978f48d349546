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

package plugin

import (
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/dynamiccontainers"
)

// A Job treats an added container like its own for as long as that container is in the spec. Only
// "add" checks for that, because "run" and "swap" remove what they add if it fails.

// jobOf returns the name of the Job that controls the pod, or "".
func jobOf(pod *corev1.Pod) string {
	owner := metav1.GetControllerOfNoCopy(pod)
	if owner == nil || owner.Kind != "Job" || owner.APIVersion != batchv1.SchemeGroupVersion.String() {
		return ""
	}
	return owner.Name
}

// findJobRisk returns nil unless an addition with these effects can make a Job delete the pod.
func findJobRisk(pod *corev1.Pod, effects dynamiccontainers.Effects) *dynamiccontainers.DeletionRisk {
	// The Job controller counts restarts only with this policy.
	countsRestarts := jobOf(pod) != "" && pod.Spec.RestartPolicy == corev1.RestartPolicyOnFailure
	if !countsRestarts || !effects.Restart {
		return nil
	}
	return &dynamiccontainers.DeletionRisk{
		Reason: "the restarts of an added container count toward the backoffLimit of Job " + jobOf(pod) + ", which then fails and deletes its pods",
		Fix:    `use "kubectl dynamic run", or add the container with --restart=Never`,
	}
}
