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
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// minGracePeriod is the time that the kubelet allows a container even without a grace period.
const minGracePeriod = 2 * time.Second

// Exited is the milestone for a container that has exited on its own at least once. Use LastExit to
// get the exit code. The restart policy Never keeps the container from restarting, but see Run for
// the exception.
//
// A container can exit with any code on its stop signal. Exited therefore returns a Failure,
// regardless of the exit code, if the container is no longer in the spec or in the runtime, or if
// it had not exited when the kubelet began to stop all containers of the pod. The same
// holds if a container that cannot restart has an earlier attempt that ran. Unless the container is
// temporary, Exited cannot detect any other stop because of the container's own probes, or because
// of an update of its image or resources.
func Exited(pod *v1.Pod, name string) (bool, error) {
	status := FindStatus(pod, name)
	container := FindContainer(pod.Spec.Containers, name)
	isRerun := container != nil && !mayRestart(pod, container) && hasEarlierRun(status)
	if !hasStarted(status) && !isRerun {
		return false, startFailure(pod, name, status)
	}
	fail := func(explanation string) (bool, error) {
		return false, &Failure{Container: name, Explanation: explanation}
	}
	exited := hasRun(status)
	if exited && slices.Contains([]string{"ContainerStatusUnknown", "Unknown"}, LastExit(status).Reason) {
		return fail("the container runtime lost the container, so its exit code is unknown")
	}
	// ranAt returns true if the container had not exited at that time. Both are in whole seconds.
	ranAt := func(t time.Time) bool { return !exited || !LastExit(status).FinishedAt.Time.Before(t) }

	if deletion := pod.DeletionTimestamp; deletion != nil && ranAt(deletion.Add(-seconds(pod.DeletionGracePeriodSeconds))) {
		return fail("the pod was deleted before the container exited")
	}
	if deadline, ok := activeDeadline(pod); ok && exited && ranAt(deadline) {
		return fail("the pod exceeded its activeDeadlineSeconds before the container exited")
	}
	if c := findCondition(pod, v1.DisruptionTarget, v1.ConditionTrue); c != nil && ranAt(c.LastTransitionTime.Time) {
		return fail("the pod was evicted before the container exited: " + explain(c.Reason, c.Message))
	}
	if c := findCondition(pod, v1.AllContainersRestarting, v1.ConditionTrue); c != nil && ranAt(c.LastTransitionTime.Time) {
		return fail("the kubelet restarts all containers of the pod")
	}
	if container == nil {
		return fail("the container was removed from the pod")
	}
	if exited && LastExit(status).Reason == reasonInterrupted {
		return false, &Failure{Container: name, Explanation: "the kubelet stopped the container" + interruptionCause(pod), reason: reasonInterrupted}
	}
	if isRerun {
		return fail("the kubelet stopped the container, and has started it again")
	}

	// Some evictions set no condition, and the kubelet stops the sandbox after the containers.
	c := findCondition(pod, v1.PodReadyToStartContainers, v1.ConditionFalse)
	switch {
	case c == nil || !ranAt(c.LastTransitionTime.Add(-seconds(pod.Spec.TerminationGracePeriodSeconds)-minGracePeriod)):
		return exited, nil
	case pod.Status.Reason != "":
		return fail("the kubelet stopped the pod: " + explain(pod.Status.Reason, pod.Status.Message))
	case !exited || !canComplete(pod):
		return fail("the pod's sandbox stopped before the container exited")
	}
	// The pod may have completed. If the kubelet has stopped it instead, it reports the reason
	// together with the terminal phase.
	return isTerminal(pod), nil
}

// interruptionCause continues the sentence about a temporary container that the kubelet has
// stopped.
func interruptionCause(pod *v1.Pod) string {
	ready := findCondition(pod, v1.PodReady, v1.ConditionFalse)
	if ready != nil && slices.Contains([]string{"PodCompleted", "PodFailed"}, ready.Reason) {
		return ", because its pod has terminated"
	}
	return "; see the events of the pod"
}

// hasStarted returns true if the container is running or has run. status can be nil.
func hasStarted(status *v1.ContainerStatus) bool {
	return status != nil && (status.State.Running != nil || hasRun(status))
}

// hasEarlierRun returns true if an attempt before the current one has run. status can be nil.
func hasEarlierRun(status *v1.ContainerStatus) bool {
	if status == nil || !hasRun(&v1.ContainerStatus{State: status.LastTerminationState}) {
		return false
	}
	// If the kubelet gives up on a restart, both states describe the same attempt.
	earlier, current := status.LastTerminationState.Terminated, status.State.Terminated
	return current == nil || current.ContainerID == "" || current.ContainerID != earlier.ContainerID
}

// activeDeadline returns the time at which the kubelet stops the pod because of its
// activeDeadlineSeconds, or false if there is none.
func activeDeadline(pod *v1.Pod) (time.Time, bool) {
	if pod.Spec.ActiveDeadlineSeconds == nil || pod.Status.StartTime == nil {
		return time.Time{}, false
	}
	return pod.Status.StartTime.Add(seconds(pod.Spec.ActiveDeadlineSeconds)), true
}

// canComplete returns true if the pod terminates after its containers have exited.
func canComplete(pod *v1.Pod) bool {
	return !slices.ContainsFunc(pod.Spec.Containers, func(c v1.Container) bool {
		return restartPolicyOf(pod, &c) == v1.ContainerRestartPolicyAlways
	})
}

func isTerminal(pod *v1.Pod) bool {
	return pod.Status.Phase == v1.PodSucceeded || pod.Status.Phase == v1.PodFailed
}

func findCondition(pod *v1.Pod, conditionType v1.PodConditionType, status v1.ConditionStatus) *v1.PodCondition {
	for i := range pod.Status.Conditions {
		if c := &pod.Status.Conditions[i]; c.Type == conditionType && c.Status == status {
			return c
		}
	}
	return nil
}

func seconds(value *int64) time.Duration {
	// Limit the value to about 68 years, so that sums do not overflow.
	return time.Duration(min(ptr.Deref(value, 0), 1<<31)) * time.Second
}
