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
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	resourcehelper "k8s.io/component-helpers/resource"
)

// demandedByQuota matches a value that a ResourceQuota demands of each container. A plain "cpu" or
// "memory" is a request.
var demandedByQuota = regexp.MustCompile(`(?:must specify|;) (?:(requests|limits)\.)?(cpu|memory) for: `)

// withDefinitionHint names the flags of "run" and "add" that make the container fit the pod.
func (f *containerFlags) withDefinitionHint(err error, pod *corev1.Pod, added *corev1.Container) error {
	status, ok := errors.AsType[*apierrors.StatusError](err)
	switch {
	case !ok || err.Error() != status.Error():
		return err
	case apierrors.IsInvalid(err):
		return withCauseHints(status, func(cause metav1.StatusCause) string { return resourcesHint(cause.Field, pod, added) })
	// These denials have no reason or cause of their own.
	case strings.Contains(status.ErrStatus.Message, "failed quota: "):
		return withSuffix(status, quotaHint(status.ErrStatus.Message, pod, added))
	case f.Like == "" && strings.Contains(status.ErrStatus.Message, "violates PodSecurity"):
		return withSuffix(status, fmt.Sprintf("; to copy the security context, variables and mounts of one of the pod's containers, use --like=%s", pod.Spec.Containers[0].Name))
	}
	return err
}

func withSuffix(status *apierrors.StatusError, suffix string) error {
	hinted := *status
	hinted.ErrStatus.Message += suffix
	return &hinted
}

// quotaHint returns the suffix that names the flags for the values that a quota's denial demands,
// or "" if only other containers lack them.
func quotaHint(denial string, pod *corev1.Pod, added *corev1.Container) string {
	examples := map[string]string{"cpu": "100m", "memory": "64Mi"}
	// Any other value would change the pod's QoS class.
	isBestEffort := pod.Status.QOSClass == corev1.PodQOSBestEffort
	if isBestEffort {
		examples = map[string]string{"cpu": "0", "memory": "0"}
	}
	lists := map[string]corev1.ResourceList{"requests": added.Resources.Requests, "limits": added.Resources.Limits}
	var flags []string
	for _, match := range demandedByQuota.FindAllStringSubmatch(denial, -1) {
		list, name := cmp.Or(match[1], "requests"), match[2]
		if _, isSet := lists[list][corev1.ResourceName(name)]; isSet {
			continue
		}
		if isBestEffort && list == "limits" {
			return "; a BestEffort pod cannot get a limit, so use a pod that has one"
		}
		flags = append(flags, fmt.Sprintf("--%s=%s=%s", list, name, examples[name]))
	}
	if len(flags) == 0 {
		return ""
	}
	slices.Sort(flags)
	return "; set these values with flags, as in " + strings.Join(slices.Compact(flags), " ")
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
	return pod.Status.QOSClass == corev1.PodQOSGuaranteed && !resourcehelper.IsPodLevelResourcesSet(pod)
}

// isFieldOfQOSError returns true if the API server can report a change of the QoS class at the
// field. Kubernetes 1.38 does not name the container.
func isFieldOfQOSError(field string) bool {
	return field == "spec" || field == "spec.containers" || strings.HasSuffix(field, "].resources")
}
