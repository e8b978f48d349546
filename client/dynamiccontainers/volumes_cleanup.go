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
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"

	"dynamic-containers/client/internal/swaprecord"
)

// OrphanedVolumes returns the names of the volumes from Mount that only the named regular
// containers use. It omits the volumes that "kubectl dynamic swap" needs for a rollback.
func OrphanedVolumes(pod *v1.Pod, removed ...string) []string {
	return orphanedVolumes(pod, removed, nil)
}

func orphanedVolumes(pod *v1.Pod, removed []string, added []v1.Container) []string {
	after := *pod
	isRemoved := func(c v1.Container) bool { return slices.Contains(removed, c.Name) }
	after.Spec.Containers = append(slices.DeleteFunc(slices.Clone(pod.Spec.Containers), isRemoved), added...)
	return unusedVolumes(&after, containersNamed(pod, removed))
}

// unusedVolumes returns the names of the volumes from Mount that the removed containers have used,
// and that nothing in the pod needs.
func unusedVolumes(pod *v1.Pod, removed []v1.Container) (names []string) {
	users := slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers)
	for _, c := range pod.Spec.EphemeralContainers {
		users = append(users, v1.Container(c.EphemeralContainerCommon))
	}
	if old, ok := swaprecord.Restorable(pod.Annotations, pod.Spec.Containers); ok {
		users = append(users, old)
	}
	for _, volume := range pod.Spec.Volumes {
		if strings.HasPrefix(volume.Name, ContainerVolumePrefix) && usesVolume(removed, volume.Name) && !usesVolume(users, volume.Name) {
			names = append(names, volume.Name)
		}
	}
	return names
}

func containersNamed(pod *v1.Pod, names []string) []v1.Container {
	return slices.DeleteFunc(slices.Clone(pod.Spec.Containers), func(c v1.Container) bool { return !slices.Contains(names, c.Name) })
}

// deleteUnusedVolumes completes a removal, whose response is the pod. If the last two users of a
// volume are removed concurrently, each request keeps the volume for the other container, and only
// the later response shows that it is unused. A removal with a precondition, as in Prune, has no
// such race.
func (c Client) deleteUnusedVolumes(ctx context.Context, pod *v1.Pod, removed []v1.Container) (*v1.Pod, error) {
	if c.DryRun {
		return pod, nil
	}
	current := pod
	var unused []string
	err := retry.RetryOnConflict(replaceBackoff, func() (err error) {
		if current == nil {
			if current, err = c.get(ctx, pod); err != nil {
				return err
			}
		}
		unused = unusedVolumes(current, removed)
		if len(unused) == 0 || !AcceptsUpdates(current) {
			return nil
		}
		// The resource version protects a volume that another client has begun to use.
		current, err = c.patch(ctx, pod, types.StrategicMergePatchType, map[string]any{
			"metadata": map[string]any{"uid": pod.UID, "resourceVersion": current.ResourceVersion},
			"spec":     map[string]any{"volumes": deletions(unused)},
		})
		return err
	})
	if apierrors.IsNotFound(err) {
		return pod, nil
	}
	if err != nil {
		// Do not wrap the error, because IsRejected would then deny that the removal has happened.
		return nil, fmt.Errorf("the containers were removed from pod %s, but their volumes %s were not: %s", pod.Name, strings.Join(unused, ", "), err.Error())
	}
	return current, nil
}
