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
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// withDefinitionHint names the flags of "run" and "add" that make the container fit the pod.
func (f *containerFlags) withDefinitionHint(err error, pod *corev1.Pod, added *corev1.Container) error {
	status, ok := errors.AsType[*apierrors.StatusError](err)
	switch {
	case !ok || err.Error() != status.Error():
		return err
	case apierrors.IsInvalid(err):
		return withCauseHints(status, func(cause metav1.StatusCause) string { return resourcesHint(cause.Field, pod, added) })
	// The denial has no reason or cause of its own.
	case f.Like == "" && strings.Contains(status.ErrStatus.Message, "violates PodSecurity"):
		hinted := *status
		hinted.ErrStatus.Message += fmt.Sprintf("; to copy the security context, variables and mounts of one of the pod's containers, use --like=%s", pod.Spec.Containers[0].Name)
		return &hinted
	}
	return err
}

// resourcesHint returns the suffix for an invalid field that the container's resources explain, or
// "".
func resourcesHint(field string, pod *corev1.Pod, added *corev1.Container) string {
	requests, limits := added.Resources.Requests, added.Resources.Limits
	for _, name := range []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory} {
		request, hasRequest := requests[name]
		limit, hasLimit := limits[name]
		exceedsPodRequest := field == fmt.Sprintf("spec.resources.requests[%s]", name)
		if exceedsPodRequest && hasLimit && !hasRequest {
			return fmt.Sprintf("; the container's request defaults to its limit; to share the pod's request instead, use --requests=%s=0", name)
		}
		isGuaranteed := !limit.IsZero() && (!hasRequest || request.Equal(limit))
		if !isGuaranteed && needsGuaranteedContainers(pod) && isFieldOfQOSError(field) {
			return "; give --requests and --limits the same cpu and memory, as in --requests=cpu=100m,memory=64Mi --limits=cpu=100m,memory=64Mi"
		}
	}
	return ""
}

// needsGuaranteedContainers returns true if the pod is Guaranteed because of its containers.
func needsGuaranteedContainers(pod *corev1.Pod) bool {
	return pod.Status.QOSClass == corev1.PodQOSGuaranteed && pod.Spec.Resources == nil
}

// isFieldOfQOSError returns true if the API server can report a change of the QoS class at the
// field. Kubernetes 1.38 does not name the container.
func isFieldOfQOSError(field string) bool {
	return field == "spec" || field == "spec.containers" || strings.HasSuffix(field, "].resources")
}
