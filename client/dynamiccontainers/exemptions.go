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
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
)

// RemoveAndEndExemptions is like Remove or, if discard is true, like Discard. A pod that has only
// exempt containers is not Ready, so the same update ends the ExemptionsToEnd of the current pod.
// It returns the pod and the names of the containers whose exemptions have ended.
func (c Client) RemoveAndEndExemptions(ctx context.Context, pod *v1.Pod, discard bool, names ...string) (_ *v1.Pod, ended []string, err error) {
	attempt := func() (*v1.Pod, error) {
		current, err := c.get(ctx, pod)
		if err != nil {
			return nil, err
		}
		// Without the resource version, two removals could each rely on the other's container.
		patch := removal{containers: names, expiries: names, discard: discard, resourceVersion: current.ResourceVersion}.patch(current)
		ended = ExemptionsToEnd(current, names...)
		for _, name := range ended {
			if err := unstructured.SetNestedField(patch, nil, "metadata", "annotations", ReadinessExemptAnnotationPrefix+name); err != nil {
				return nil, err
			}
		}
		return c.patch(ctx, pod, types.StrategicMergePatchType, patch)
	}
	updated, err := c.retryRemoval(ctx, pod, func(*v1.Pod) []string { return names }, func() (updated *v1.Pod, err error) {
		err = retry.RetryOnConflict(replaceBackoff, func() (err error) {
			updated, err = attempt()
			return err
		})
		return updated, err
	})
	if err != nil {
		return nil, nil, err
	}
	return updated, ended, nil
}

// ExemptionsToEnd returns the containers that must count toward the pod's readiness after the
// removal of the named ones. The result is empty unless only exempt containers would be left.
//
// The result has the containers that always restart, whatever their state. If there are none, it
// has the tasks that have not completed. It never has a container with the ExpiryMarker, whose exit
// must not affect the pod.
func ExemptionsToEnd(pod *v1.Pod, removed ...string) []string {
	if !MayEndExemptions(pod, removed...) || !EffectsOfRemoving(pod, removed...).Unready {
		return nil
	}
	var services, tasks []string
	for _, name := range lastingExemptions(pod, removed) {
		switch c := FindContainer(pod.Spec.Containers, name); {
		case restartPolicyOf(pod, c) == v1.ContainerRestartPolicyAlways:
			services = append(services, name)
		case !HasCompleted(pod, c):
			tasks = append(tasks, name)
		}
	}
	if len(services) == 0 {
		return tasks
	}
	return services
}

// MayEndExemptions returns true if the removal, alone or together with a concurrent one, can
// require the end of an exemption. Otherwise, Remove and Discard have the same result as
// RemoveAndEndExemptions, and never conflict with other updates.
func MayEndExemptions(pod *v1.Pod, removed ...string) bool {
	removesCounted := slices.ContainsFunc(pod.Spec.Containers, func(c v1.Container) bool {
		return slices.Contains(removed, c.Name) && !HasReadinessExemption(pod, c.Name)
	})
	removesAny := slices.ContainsFunc(removed, isIn(pod.Spec.Containers))
	leavesOnlyExempt := removesAny && EffectsOfRemoving(pod, removed...).Unready
	return (removesCounted || leavesOnlyExempt) && len(lastingExemptions(pod, removed)) > 0
}

// lastingExemptions returns the exempt containers that are not removed and cannot expire.
func lastingExemptions(pod *v1.Pod, removed []string) (names []string) {
	for _, c := range pod.Spec.Containers {
		if HasReadinessExemption(pod, c.Name) && !slices.Contains(removed, c.Name) && !slices.Contains(c.Env, ExpiryMarker) {
			names = append(names, c.Name)
		}
	}
	return names
}
