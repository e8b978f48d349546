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
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
)

// hasTask returns true if the pod keeps a new task of its workload from using the name.
func hasTask(pod *corev1.Pod, name string) bool {
	status := dynamiccontainers.FindStatus(pod, name)
	switch {
	case status == nil && !hasContainer(pod, name):
		return false
	case pod.DeletionTimestamp != nil:
		// After a rollout, the previous task counts for the new pods only while it can still run.
		return !isTerminal(pod) && (status == nil || status.State.Terminated == nil)
	}
	// An addition waits for the end of a discard.
	isNotBeingDiscarded, _ := dynamiccontainers.Discarded(pod, name)
	return isNotBeingDiscarded
}

// hasTaskSucceeded returns true if the pod has the task, and the task has done its work.
func hasTaskSucceeded(pod *corev1.Pod, name string) bool {
	task := dynamiccontainers.FindContainer(pod.Spec.Containers, name)
	if task == nil || !dynamiccontainers.HasCompleted(pod, task) {
		return false
	}
	hasSucceeded, _ := dynamiccontainers.TaskSucceeded(task)(pod, name)
	return hasSucceeded
}

// rejectExistingTask returns an error if any of the pods has the task.
func rejectExistingTask(name string, pods ...*corev1.Pod) error {
	for _, pod := range pods {
		if hasTask(pod, name) {
			return existingTaskError(pod, name)
		}
	}
	return nil
}

// existingTaskError names the commands that apply to the pod's container.
func existingTaskError(pod *corev1.Pod, name string) error {
	existing := dynamiccontainers.FindContainer(pod.Spec.Containers, name)
	state, advice := "already exists in", ""
	switch {
	case isTerminal(pod):
		advice = ", or delete that pod, which has terminated"
	case existing == nil:
		state, advice = "was removed, but its name is still in use in", removalAdvice(nil, pod, name)
	// A container that can restart is no task, and can be the application.
	case !canRestart(pod, existing):
		advice = waitAdvice(pod, name) + removalAdvice(nil, pod, name)
	}
	return fmt.Errorf("no task was started, because container %s %s pod %s; to start another task, use another name%s", name, state, pod.Name, advice)
}
