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
	"encoding/json"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// statusTimeout is how long a rejected removal waits for the first status of a container.
const statusTimeout = 20 * time.Second

// retryRemoval calls update, and handles the removals that only Kubernetes 1.38 rejects. The
// removed function returns the names that the update removes from the given version of the pod.
//
// The cause of a rejection is derived from the pod, because the messages and field paths differ
// between API servers.
func (c Client) retryRemoval(ctx context.Context, pod *v1.Pod, removed func(*v1.Pod) []string, update func() (*v1.Pod, error)) (*v1.Pod, error) {
	updated, err := update()
	if !apierrors.IsInvalid(err) {
		return updated, err
	}
	current, getErr := c.get(ctx, pod)
	if getErr != nil {
		return nil, err
	}
	names := removed(current)
	if len(names) == 0 {
		return nil, err
	}
	for _, container := range current.Spec.EphemeralContainers {
		if slices.Contains(names, container.TargetContainerName) {
			return nil, fmt.Errorf("%w; ephemeral container %q targets container %q, and Kubernetes 1.38 cannot remove such a container; to stop it, delete the pod",
				err, container.Name, container.TargetContainerName)
		}
	}
	// If the pod is not running or is being deleted, the API server rejects the update even after the
	// container has a status, so do not wait.
	if !AcceptsUpdates(current) {
		return nil, err
	}
	waitCtx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	for _, name := range names {
		var waitErr error
		if current, waitErr = c.Wait(waitCtx, current, name, reported); waitErr != nil {
			return nil, fmt.Errorf("%w; container %q has no status yet, and Kubernetes 1.38 cannot remove it until the kubelet reports one", err, name)
		}
	}
	// Retry even if there was no wait, because the status can appear right after the rejection.
	return update()
}

// reported is the milestone for a container that has a status or no longer needs one.
func reported(pod *v1.Pod, name string) (bool, error) {
	return FindStatus(pod, name) != nil || FindContainer(pod.Spec.Containers, name) == nil, nil
}

// isIn returns a function that reports whether one of the containers has a given name.
func isIn(containers []v1.Container) func(name string) bool {
	return func(name string) bool { return FindContainer(containers, name) != nil }
}

// appliedContainers returns the names of the containers that the field manager has applied.
func appliedContainers(pod *v1.Pod, fieldManager string) []string {
	var names []string
	for _, entry := range pod.ManagedFields {
		if entry.Manager != fieldManager || entry.Operation != metav1.ManagedFieldsOperationApply || entry.FieldsV1 == nil {
			continue
		}
		var fields struct {
			Spec struct {
				Containers map[string]any `json:"f:containers"`
			} `json:"f:spec"`
		}
		if json.Unmarshal(entry.FieldsV1.GetRawBytes(), &fields) != nil {
			continue
		}
		for _, container := range pod.Spec.Containers {
			if _, ok := fields.Spec.Containers[fmt.Sprintf(`k:{"name":%q}`, container.Name)]; ok {
				names = append(names, container.Name)
			}
		}
	}
	return names
}
