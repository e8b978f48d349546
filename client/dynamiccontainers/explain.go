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
	"fmt"

	v1 "k8s.io/api/core/v1"
	"k8s.io/cli-runtime/pkg/printers"
)

// PendingUpdate returns the PodResizePending condition, which explains why the kubelet has not
// allocated the desired spec. The reason is Deferred or Infeasible. PendingUpdate returns nil if
// the condition is absent or describes an older generation.
//
// See KEP-5972, "Allocation".
func PendingUpdate(pod *v1.Pod) *v1.PodCondition {
	for i := range pod.Status.Conditions {
		condition := &pod.Status.Conditions[i]
		if condition.Type == v1.PodResizePending && condition.ObservedGeneration == pod.Generation {
			return condition
		}
	}
	return nil
}

// Explain returns a human-readable explanation of why the named regular container is waiting, why
// it exited, or why its removal is pending. It returns "" if there is nothing to explain.
func Explain(pod *v1.Pod, name string) string {
	status := FindStatus(pod, name)
	if status == nil {
		if FindContainer(pod.Spec.Containers, name) == nil {
			return "container not found in the pod"
		}
		for _, condition := range pod.Status.Conditions {
			if condition.Type == v1.PodScheduled && condition.Status == v1.ConditionFalse {
				return explain(condition.Reason, condition.Message)
			}
		}
		return "no status reported yet"
	}
	switch pending := PendingUpdate(pod); {
	case pending != nil && (isUnallocated(status) || StateOf(pod, status) == StateRemoving):
		return explain(pending.Reason, pending.Message)
	case status.State.Waiting != nil:
		return explain(status.State.Waiting.Reason, status.State.Waiting.Message)
	case status.State.Terminated != nil:
		return explain(status.State.Terminated.Reason, status.State.Terminated.Message)
	}
	return ""
}

// explain escapes terminal sequences, because a container writes its own termination message.
func explain(reason, message string) string {
	if message == "" {
		return reason
	}
	return fmt.Sprintf("%s: %s", reason, printers.EscapeTerminal(message))
}

// phaseCause continues a sentence about the pod's terminal phase with its cause, such as an
// eviction. It returns "" if the pod names none.
func phaseCause(pod *v1.Pod) string {
	if pod.Status.Reason != "" {
		return " (" + explain(pod.Status.Reason, pod.Status.Message) + ")"
	}
	if c := findCondition(pod, v1.DisruptionTarget, v1.ConditionTrue); c != nil {
		return " (" + explain(c.Reason, c.Message) + ")"
	}
	return ""
}

// pullHint continues the explanation for a container that may be waiting for its image. The status
// shows a pull only for a temporary container.
func pullHint(pod *v1.Pod, name string) string {
	container, status := FindContainer(pod.Spec.Containers, name), FindStatus(pod, name)
	if container == nil || status == nil || status.State.Waiting == nil {
		return ""
	}
	// A message names another cause, such as a volume.
	if status.State.Waiting.Reason != "ContainerCreating" || status.State.Waiting.Message != "" {
		return ""
	}
	return fmt.Sprintf("; the node may still be pulling image %s (see the events of the pod)", container.Image)
}
