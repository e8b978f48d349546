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

package dynamiccontainers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// dynamicallyUpdated is a pod condition that only this project's API server sets.
const dynamicallyUpdated v1.PodConditionType = "DynamicallyUpdated"

func isDynamicallyUpdated(pod *v1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c v1.PodCondition) bool { return c.Type == dynamicallyUpdated })
}

// Discarded is the milestone for the end of a discard, which makes the container's name available
// again. If the container is not being discarded, the milestone is reached at once. It returns a
// Failure if an Infeasible update blocks the removal.
func Discarded(pod *v1.Pod, name string) (bool, error) {
	if !isBeingDiscarded(pod, name) {
		return true, nil
	}
	_, err := Removed(pod, name)
	return false, err
}

// isBeingDiscarded returns true if the name has a status that the kubelet is going to delete.
func isBeingDiscarded(pod *v1.Pod, name string) bool {
	// Kubernetes 1.38 stores the annotation, but retains the status.
	isHonored := isDynamicallyUpdated(pod)
	isRemoved := FindContainer(pod.Spec.Containers, name) == nil && FindStatus(pod, name) != nil
	return isHonored && isRemoved && pod.Annotations[DiscardAnnotationPrefix+name] == "true"
}

// retryAfterDiscard calls update, which adds the containers. If a name is in use, it waits until
// the discards of these names have ended, and calls update once more.
func (c Client) retryAfterDiscard(ctx context.Context, pod *v1.Pod, added []v1.Container, update func() (*v1.Pod, error)) (*v1.Pod, error) {
	updated, err := update()
	if !isNameInUse(err) {
		return updated, err
	}
	current, getErr := c.get(ctx, pod)
	if getErr != nil {
		return nil, errors.Join(err, getErr)
	}
	for i := range added {
		var waitErr error
		if current, waitErr = c.Wait(ctx, current, added[i].Name, Discarded); waitErr != nil {
			return nil, fmt.Errorf("%w: %w", waitErr, err)
		}
	}
	// Retry even if there was no wait, because the discard can end right after the rejection.
	return update()
}

// isNameInUse returns true if the API server has rejected a container because a status has its
// name.
func isNameInUse(err error) bool {
	status, ok := errors.AsType[*apierrors.StatusError](err)
	if !ok || status.ErrStatus.Details == nil {
		return false
	}
	return slices.ContainsFunc(status.ErrStatus.Details.Causes, func(cause metav1.StatusCause) bool {
		container, field, _ := strings.Cut(cause.Field, "].")
		return cause.Type == metav1.CauseTypeForbidden && strings.HasPrefix(container, "spec.containers[") && field == "name"
	})
}
