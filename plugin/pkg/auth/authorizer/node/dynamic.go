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
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// maxRemovedReferences limits the references of all removals of one pod. Above the limit, the node
// loses its access as soon as a container or a volume leaves the spec.
const maxRemovedReferences = 5000

// removal is a container or a volume that was removed from a pod's spec, and that the node may
// still use. The kubelet can restart such a container or refresh such a volume until it allocates
// the removal, so the node keeps its access to the secrets and config maps that they reference.
//
// Each removal has its own pod vertex, so that later updates of the pod do not add its references
// again. A removal lasts only while the pod's status lists it.
//
// The API does not store what was removed. If that happened before this API server started, the
// node cannot read the objects that only the removal references.
type removal struct {
	// vertex has a slash, so it is not the name of a pod.
	vertex     string
	references int
	// isGone returns true if the node no longer needs the references.
	isGone func(*corev1.Pod) bool
}

// removalsByPod is not safe for concurrent use. Pod events are handled one at a time.
type removalsByPod map[types.UID][]removal

// updateRemovals updates the vertices of the pod's removals. It returns true if the references in
// the pod's spec may have changed.
func (g *graphPopulator) updateRemovals(oldObj any, pod *corev1.Pod) bool {
	oldPod, _ := oldObj.(*corev1.Pod)
	if oldPod == nil {
		return false
	}
	g.deleteRemovals(oldPod, func(r removal) bool { return oldPod.UID != pod.UID || r.isGone(pod) })
	if oldPod.UID != pod.UID || oldPod.Generation == pod.Generation {
		return false
	}
	removed := containersOnlyIn(oldPod, pod)
	for _, c := range removed {
		g.addRemoval(pod, "containers/"+c.Name, corev1.PodSpec{Containers: []corev1.Container{*c}}, containerIsGone(c.Name, oldPod, pod.Generation))
	}
	for _, volume := range podcontainers.DiffVolumes(pod.Spec.Volumes, oldPod.Spec.Volumes).Removed {
		g.addRemoval(pod, "volumes/"+volume.Name, corev1.PodSpec{Volumes: []corev1.Volume{*volume}}, volumeIsGone(volume.Name))
	}
	// Compare the sources too. The informer may have missed a removal before the name was reused.
	return len(removed) > 0 || len(containersOnlyIn(pod, oldPod)) > 0 || !apiequality.Semantic.DeepEqual(oldPod.Spec.Volumes, pod.Spec.Volumes)
}

// addRemoval grants the pod's node access to what the spec references, until isGone returns true.
func (g *graphPopulator) addRemoval(pod *corev1.Pod, name string, spec corev1.PodSpec, isGone func(*corev1.Pod) bool) {
	spec.NodeName = pod.Spec.NodeName
	r := removal{vertex: fmt.Sprintf("%s/%d/%s", pod.Name, pod.Generation, name), isGone: isGone}
	vertex := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: r.vertex, Namespace: pod.Namespace, Annotations: pod.Annotations}, Spec: spec}
	count := func(string) bool {
		r.references++
		return true
	}
	podutil.VisitPodSecretNames(vertex, count)
	podutil.VisitPodConfigmapNames(vertex, count)
	total := r.references
	for _, other := range g.removals[pod.UID] {
		total += other.references
	}
	if r.references == 0 || total > maxRemovedReferences || isGone(pod) {
		return
	}
	g.graph.AddPod(vertex)
	if g.removals == nil {
		g.removals = removalsByPod{}
	}
	g.removals[pod.UID] = append(g.removals[pod.UID], r)
}

// deleteRemovals revokes the access of the selected removals of the pod.
func (g *graphPopulator) deleteRemovals(pod *corev1.Pod, selected func(removal) bool) {
	remaining := slices.DeleteFunc(g.removals[pod.UID], func(r removal) bool {
		if !selected(r) {
			return false
		}
		g.graph.DeletePod(r.vertex, pod.Namespace)
		return true
	})
	if len(remaining) == 0 {
		delete(g.removals, pod.UID)
	} else {
		g.removals[pod.UID] = remaining
	}
}

// containerIsGone returns removal.isGone for a container of oldPod that the given generation lacks.
func containerIsGone(name string, oldPod *corev1.Pod, generation int64) func(*corev1.Pod) bool {
	containerID := podutil.GetExistingContainerStatus(oldPod.Status.ContainerStatuses, name).ContainerID
	return func(pod *corev1.Pod) bool {
		// The API server lists a removed container unless it cannot have started.
		status := podcontainers.FindStatus(pod, name)
		if status == nil || podcontainers.IsUnallocated(status) || podutil.IsPodTerminal(pod) {
			return true
		}
		// Until the kubelet allocates the removal, it can restart the container.
		_, pending := podutil.GetPodCondition(&pod.Status, corev1.PodResizePending)
		if pending != nil || pod.Status.ObservedGeneration < generation {
			return false
		}
		if status.State.Terminated != nil {
			return true
		}
		// Unless the name was reused, the status belongs to the removed container.
		if podcontainers.Find(pod.Spec.Containers, name) == nil {
			return false
		}
		// The status belongs to the newer container, unless it shows the removed one as running.
		isStillRunning := status.State.Running != nil && status.ContainerID == containerID
		return !isStillRunning
	}
}

// volumeIsGone returns removal.isGone for a volume.
func volumeIsGone(name string) func(*corev1.Pod) bool {
	return func(pod *corev1.Pod) bool {
		return !podcontainers.HasVolumeStatus(pod, name) || podcontainers.FindVolume(pod.Spec.Volumes, name) != nil
	}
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
