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

	"dynamic-containers/client/dynamiccontainers"
)

// timeoutAdvice continues the error for a container that has not started in time.
const timeoutAdvice = "; to wait longer, raise --timeout"

// withHint appends a suggested fix to API errors that do not include one.
func withHint(err error, pod *corev1.Pod) error {
	var status *apierrors.StatusError
	if !errors.As(err, &status) {
		return err
	}
	hinted := *status
	switch {
	case apierrors.IsForbidden(err) && strings.Contains(status.ErrStatus.Message, `cannot patch resource "pods/dynamic"`):
		hinted.ErrStatus.Message += "; by default, only roles with wildcard permissions allow this; ask your cluster administrator to grant the patch verb on pods/dynamic"
	case strings.Contains(status.ErrStatus.Message, "kueue.x-k8s.io/managed=true"):
		hinted.ErrStatus.Message += "; do not add that label, because Kueue deletes such a pod after any change to its containers"
	case apierrors.IsForbidden(err) && strings.Contains(status.ErrStatus.Message, "exceeded quota: "):
		hinted.ErrStatus.Message += "; lower the requests and limits, or first release quota with kubectl dynamic remove"
	case apierrors.IsAlreadyExists(err):
		hinted.ErrStatus.Message += fmt.Sprintf(" in pod %s; use another name, as the argument after the pod", pod.Name)
	case err.Error() != status.Error():
		// The library has added its own explanation, such as a timeout.
		return err
	case apierrors.IsInvalid(err):
		return withCauseHints(status, hintFor)
	default:
		return err
	}
	return &hinted
}

// withCauseHints appends a hint to each cause. kubectl prints the causes of an Invalid error,
// unless another error wraps it.
func withCauseHints(status *apierrors.StatusError, hintFor func(metav1.StatusCause) string) error {
	if status.ErrStatus.Details == nil {
		return status
	}
	hinted := &apierrors.StatusError{ErrStatus: *status.ErrStatus.DeepCopy()}
	for i, cause := range status.ErrStatus.Details.Causes {
		text, hint := cause.Field+": "+cause.Message, hintFor(cause)
		hinted.ErrStatus.Details.Causes[i].Message += hint
		hinted.ErrStatus.Message = strings.Replace(hinted.ErrStatus.Message, text, text+hint, 1)
	}
	return hinted
}

// hintFor returns the suffix that names the flag for fixing an invalid field, or "".
func hintFor(cause metav1.StatusCause) string {
	switch {
	case !strings.HasPrefix(cause.Field, "spec.containers["):
		return ""
	case cause.Type == metav1.CauseTypeFieldValueNotFound && strings.Contains(cause.Field, ".volumeMounts["):
		return "; to add a volume, use --volume with the path of the mount"
	case cause.Type == metav1.CauseTypeForbidden && strings.Count(cause.Field, ".") == 2 && strings.HasSuffix(cause.Field, ".name"):
		return "; to free the name of a removed container, use kubectl dynamic remove --discard"
	}
	return ""
}

// logsAdvice continues the error for a container that has exited.
func logsAdvice(pod *corev1.Pod, name string) string {
	return fmt.Sprintf("; to see why, run: kubectl logs %s -c %s -n %s", pod.Name, name, pod.Namespace)
}

// waitAdvice returns a line with the command that waits for the task. The command names the pod,
// because a workload can replace that pod meanwhile.
func waitAdvice(pod *corev1.Pod, name string) string {
	return fmt.Sprintf("\nTo wait for container %s, run: kubectl dynamic wait %s %s -n %s", name, pod.Name, name, pod.Namespace)
}

// removalAdvice returns a line with the command that removes the container, or "" if that command
// cannot succeed. err is the last error.
func removalAdvice(err error, pod *corev1.Pod, name string) string {
	if dynamiccontainers.IsRejected(err) || isTerminating(pod) {
		return ""
	}
	return fmt.Sprintf("\nTo remove container %s, run: kubectl dynamic remove %s %s -n %s --discard", name, pod.Name, name, pod.Namespace)
}
