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
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/internal/containerstatus"
)

// HasCompleted returns true if the container has exited with any code, and the kubelet will not
// restart it. To learn whether a task has done its work, use TaskSucceeded.
func HasCompleted(pod *v1.Pod, c *v1.Container) bool {
	status := containerstatus.Find(c.Name, pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses)
	return status != nil && status.State.Terminated != nil && !RestartsAfter(pod, c, status.State.Terminated.ExitCode)
}

// RestartsAfter returns true if the kubelet restarts the container after that exit code.
func RestartsAfter(pod *v1.Pod, c *v1.Container, exitCode int32) bool {
	// The action of every rule is a restart.
	for _, rule := range c.RestartPolicyRules {
		codes := rule.ExitCodes
		if codes != nil && slices.Contains(codes.Values, exitCode) == (codes.Operator == v1.ContainerRestartRuleOnExitCodesOpIn) {
			return true
		}
	}
	switch restartPolicyOf(pod, c) {
	case v1.ContainerRestartPolicyNever:
		return false
	case v1.ContainerRestartPolicyOnFailure:
		return exitCode != 0
	}
	return true
}

// mayRestart returns true if there is an exit code after which the container restarts.
func mayRestart(pod *v1.Pod, c *v1.Container) bool {
	return restartPolicyOf(pod, c) != v1.ContainerRestartPolicyNever || len(c.RestartPolicyRules) > 0
}

func restartPolicyOf(pod *v1.Pod, c *v1.Container) v1.ContainerRestartPolicy {
	return ptr.Deref(c.RestartPolicy, v1.ContainerRestartPolicy(pod.Spec.RestartPolicy))
}

// hasWorkloadCompleted returns true if the containers that are not temporary have exited on their
// own, and will not restart. The phase shows that only after the kubelet has stopped the others.
func hasWorkloadCompleted(pod *v1.Pod) bool {
	if pod.DeletionTimestamp != nil || pod.Status.Reason != "" {
		return false
	}
	return !slices.ContainsFunc(pod.Spec.Containers, func(c v1.Container) bool { return !IsTemporary(&c) && !HasCompleted(pod, &c) })
}
