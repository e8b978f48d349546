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

package node

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// maxRemovedContainers is the maximum number of removed containers cached per pod. A pod reaches
// the limit only if containers are added and removed while the kubelet is not reporting status. The
// oldest entries are then evicted, and the node loses access to the objects that they reference.
const maxRemovedContainers = 100

// removedContainers caches the containers that were removed from a pod's spec but may still be
// running. The node needs access to the secrets and config maps that they reference, because the
// kubelet can restart a removed container until it allocates the removal.
//
// The API does not store the spec of a removed container. If a container was removed before this
// API server started, the node cannot read the objects that only that container references.
//
// removedContainers is not safe for concurrent use. Pod events are handled one at a time.
type removedContainers struct {
	byPod map[types.UID][]removedContainer
}

type removedContainer struct {
	name string
	// env and envFrom are the only container fields that reference other objects.
	env     []corev1.EnvVar
	envFrom []corev1.EnvFromSource
	// generation is the first pod generation that does not have the container.
	generation int64
	// containerID is the last container ID reported before the removal, or empty if there was none.
	containerID string
}

// observe updates the cache for a pod update. It returns true if the pod's references may have
// changed, because a container with references was added or removed, or a cached container is gone.
func (r *removedContainers) observe(oldPod, pod *corev1.Pod) bool {
	if oldPod.UID != pod.UID {
		r.evict(oldPod)
		return true
	}
	known := len(r.byPod[pod.UID])
	removed := slices.DeleteFunc(r.byPod[pod.UID], func(c removedContainer) bool { return c.isGone(pod) })
	changed := len(removed) != known

	if oldPod.Generation != pod.Generation {
		for _, old := range containersOnlyIn(oldPod, pod) {
			changed = true
			c := removedContainer{name: old.Name, env: old.Env, envFrom: old.EnvFrom, generation: pod.Generation}
			c.containerID = podutil.GetExistingContainerStatus(oldPod.Status.ContainerStatuses, old.Name).ContainerID
			if !c.isGone(pod) {
				removed = append(removed, c)
			}
		}
		changed = changed || len(containersOnlyIn(pod, oldPod)) > 0
	}

	if excess := len(removed) - maxRemovedContainers; excess > 0 {
		removed = slices.Delete(removed, 0, excess)
	}
	if len(removed) == 0 {
		r.evict(pod)
		return changed
	}
	if r.byPod == nil {
		r.byPod = make(map[types.UID][]removedContainer)
	}
	r.byPod[pod.UID] = removed
	return changed
}

// evict deletes the pod's entries from the cache.
func (r *removedContainers) evict(pod *corev1.Pod) {
	delete(r.byPod, pod.UID)
}

// addTo returns the pod with its cached removed containers appended, so that the graph includes
// their references. It does not modify the given pod.
func (r *removedContainers) addTo(pod *corev1.Pod) *corev1.Pod {
	removed := r.byPod[pod.UID]
	if len(removed) == 0 {
		return pod
	}
	result := *pod
	result.Spec.Containers = slices.Clone(pod.Spec.Containers)
	for _, c := range removed {
		result.Spec.Containers = append(result.Spec.Containers, corev1.Container{Name: c.name, Env: c.env, EnvFrom: c.envFrom})
	}
	return &result
}

// isGone returns true if the node no longer needs the container's references. This is the case if
// the pod is terminal, or if the kubelet has observed the removal, has no pending update and no
// longer runs the container.
func (c *removedContainer) isGone(pod *corev1.Pod) bool {
	if pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed {
		return true
	}
	if pod.Status.ObservedGeneration < c.generation {
		return false
	}
	for i := range pod.Status.Conditions {
		if condition := &pod.Status.Conditions[i]; condition.Type == corev1.PodResizePending && condition.Status == corev1.ConditionTrue {
			return false
		}
	}
	status, found := podutil.GetContainerStatus(pod.Status.ContainerStatuses, c.name)
	if !found || status.State.Terminated != nil {
		return true
	}
	// The status may belong to a newer container with the same name.
	hasSuccessor := podcontainers.Find(pod.Spec.Containers, c.name) != nil
	return hasSuccessor && (status.State.Running == nil || status.ContainerID != c.containerID)
}

// containersOnlyIn returns the containers that reference a secret or a config map and are in pod
// but not in other, which is another version of the same pod. Containers with the same name but a
// different env or envFrom count as different containers. Those fields are immutable, so a
// difference means that the informer missed a removal and the name was reused.
func containersOnlyIn(pod, other *corev1.Pod) []*corev1.Container {
	var containers []*corev1.Container
	for _, i := range podcontainers.Diff(pod.Spec.Containers, other.Spec.Containers).AddedOrChanged(func(c, other *corev1.Container) bool {
		return !apiequality.Semantic.DeepEqual(c.Env, other.Env) || !apiequality.Semantic.DeepEqual(c.EnvFrom, other.EnvFrom)
	}) {
		if c := &pod.Spec.Containers[i]; hasReferences(c) {
			containers = append(containers, c)
		}
	}
	return containers
}

// hasReferences returns true if the container's environment references a secret or a config map.
func hasReferences(c *corev1.Container) bool {
	return len(c.EnvFrom) > 0 || slices.ContainsFunc(c.Env, func(env corev1.EnvVar) bool {
		return env.ValueFrom != nil && (env.ValueFrom.SecretKeyRef != nil || env.ValueFrom.ConfigMapKeyRef != nil)
	})
}
