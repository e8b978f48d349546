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
	"strings"

	corev1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
)

// isTerminating returns true if the pod's containers can never be changed again.
func isTerminating(pod *corev1.Pod) bool {
	return pod.DeletionTimestamp != nil || isTerminal(pod)
}

// isTerminal returns true if no container of the pod runs, or will run.
func isTerminal(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

// isBeingRemoved returns true if the named container is terminating after its removal.
func isBeingRemoved(pod *corev1.Pod, name string) bool {
	status := dynamiccontainers.FindStatus(pod, name)
	return status != nil && dynamiccontainers.StateOf(pod, status) == dynamiccontainers.StateRemoving
}

// canRestart returns true if the kubelet can restart the container after an exit.
func canRestart(pod *corev1.Pod, container *corev1.Container) bool {
	return dynamiccontainers.Client{}.EffectsOfAdding(pod, container).Restart
}

// hasContainer returns true if the pod spec has a regular container with the given name.
func hasContainer(pod *corev1.Pod, name string) bool {
	return dynamiccontainers.FindContainer(pod.Spec.Containers, name) != nil
}

// containerNames lists the names for a message.
func containerNames(containers []corev1.Container) string {
	var names []string
	for _, container := range containers {
		names = append(names, container.Name)
	}
	return strings.Join(names, ", ")
}

// podNames lists the names for a message.
func podNames(pods []*corev1.Pod) string {
	var names []string
	for _, pod := range pods {
		names = append(names, pod.Name)
	}
	return cmp.Or(strings.Join(names, ", "), none)
}
