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

package swap

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
)

const (
	// statusDelay is how long the pod's status usually needs to show a change.
	statusDelay = 3 * time.Second
	// minVerification is how long the status can need on a loaded node. It is also how long the pod's
	// other containers may need to notice the new container.
	minVerification = 10 * time.Second
	// istioProbePort is where Istio's sidecar receives the probes of the other containers.
	istioProbePort = 15020
)

// startError returns an error if the new container, which is not ready yet, has failed.
func (u *upgrade) startError(c *v1.Container, status *v1.ContainerStatus) error {
	if pending := dynamiccontainers.PendingUpdate(u.pod); pending != nil {
		return fmt.Errorf("the kubelet cannot allocate container %s: %s: %s", c.Name, pending.Reason, pending.Message)
	}
	if err := u.tolerateConfigError(c.Name, u.exitError(status)); err != nil {
		return err
	}
	if timeout := u.readyTimeout(c); timeout > 0 && u.elapsed() > timeout {
		return fmt.Errorf("container %s was not ready within %v; to allow more time, use --ready-timeout", c.Name, timeout)
	}
	if u.hasTimedOut(0) {
		return u.timeoutError()
	}
	return nil
}

// tolerateConfigError returns the start error of the named container, or nil while a late Secret or
// ConfigMap can still resolve that error.
func (u *upgrade) tolerateConfigError(name string, err error) error {
	if status := statusOf(u.pod, name); !dynamiccontainers.HasConfigError(&status) {
		return err
	}
	u.progress.configError.observe(true, u.now)
	if !u.progress.configError.hasReached(dynamiccontainers.ConfigErrorGrace, u.now) {
		return nil
	}
	return err
}

// exitError returns an error if the new container has exited or cannot start.
func (u *upgrade) exitError(status *v1.ContainerStatus) (err error) {
	r := u.record
	switch {
	case r.Method == Replace && slices.Contains(u.request.SkipPlaceholders, stop):
		// The container may have exited only because the old one still had its port.
		_, err = dynamiccontainers.Started(u.pod, status.Name)
	case r.Method != Restart:
		_, err = dynamiccontainers.Ready(u.pod, status.Name)
	case status.ContainerID != "" && status.State.Running == nil && status.ImageID != r.ImageID:
		err = notReadyError(u.pod, status.Name)
	case r.WasWaiting && r.NextImageID == "":
		// Without the placeholder pull, the reason stays that of the old image for the whole pull.
	case startFailureReason(status) != "" && u.elapsed() > minVerification:
		// At first, the reason can be that of the old image.
		err = fmt.Errorf("container %s cannot start: %s", status.Name, explainWaiting(status))
	}
	return err
}

// startFailureReason returns the container's waiting reason, unless that reason is normal.
func startFailureReason(status *v1.ContainerStatus) string {
	reason := ptr.Deref(status.State.Waiting, v1.ContainerStateWaiting{}).Reason
	if reason == "ContainerCreating" || reason == "PodInitializing" {
		return ""
	}
	return reason
}

// explainWaiting returns the reason and the message of a waiting container. Unlike
// dynamiccontainers.Explain, it also works for a native sidecar.
func explainWaiting(status *v1.ContainerStatus) string {
	return strings.TrimSuffix(status.State.Waiting.Reason+": "+status.State.Waiting.Message, ": ")
}

// readyTimeout returns how long the new container can take to become ready, or 0 for no limit. The
// limit is best effort, because the time begins only after the old container has terminated.
func (u *upgrade) readyTimeout(c *v1.Container) time.Duration {
	_, timeout := dependentLiveness(u.pod, c)
	return cmp.Or(u.request.ReadyTimeout, timeout)
}

// dependentLiveness finds the containers whose liveness probes go through the sidecar. It returns
// the one that the kubelet would restart first, and half of the time until then. The other half is
// for the rollback (U1).
func dependentLiveness(pod *v1.Pod, sidecar *v1.Container) (name string, timeout time.Duration) {
	ports := usedPorts(sidecar)
	// Istio's sidecar does not declare this port. If that sidecar keeps running, the probe is safe.
	if istio := find(pod, "istio-proxy"); istio == nil || istio.Name == sidecar.Name {
		ports = append(ports, istioProbePort)
	}
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		port, ok := probePort(&c, c.LivenessProbe)
		if !ok || c.Name == sidecar.Name || !slices.Contains(ports, port) {
			continue
		}
		half := seconds(c.LivenessProbe.FailureThreshold*c.LivenessProbe.PeriodSeconds) / 2
		if name == "" || half < timeout {
			name, timeout = c.Name, half
		}
	}
	return name, timeout
}

// healthError returns an error if the pod has failed its verification. current is the new
// container, or nil. checkOthers has already looked for restarts.
func (u *upgrade) healthError(current *v1.Container) error {
	if current == nil {
		return errRemoved
	}
	// A kubelet can overwrite the first successful probe with an older result.
	if !statusOf(u.pod, current.Name).Ready && u.elapsed() >= statusDelay {
		return notReadyError(u.pod, current.Name)
	}
	// A probe can report the gap between the two containers after that gap has ended.
	recovery := max(readinessTime(u.pod, current.Name, u.watched()), minVerification)
	if name := firstUnready(u.pod, u.record.Attempts); name != "" && u.elapsed() > recovery {
		return notReadyError(u.pod, name)
	}
	return nil
}

// watchHealth runs the state's stopwatch while the pod is in place and its containers are ready.
func (u *upgrade) watchHealth(isInPlace bool, message string) {
	p, name := u.progress, firstUnready(u.pod, u.record.Attempts)
	p.goal.observe(isInPlace && name == "", u.now)
	switch {
	case name != "":
		p.Message = fmt.Sprintf("waiting for container %s to be ready again", name)
	case !isInPlace:
		p.Message = "waiting for the pod to be Ready"
	default:
		p.Message = message
	}
}

// watched returns the names of the containers that must stay ready.
func (u *upgrade) watched() []string {
	return slices.Collect(maps.Keys(u.record.Attempts))
}

func notReadyError(pod *v1.Pod, name string) error {
	status := statusOf(pod, name)
	if exit := dynamiccontainers.LastExit(&status); exit != nil && exit.Reason == "StartError" && status.State.Running == nil {
		// The container has no logs that could show the cause.
		return fmt.Errorf("container %s failed to start: %s", name, exit.Message)
	}
	// If a running container is not ready, its last exit does not explain that.
	isUnready := status.State.Running != nil && !status.Ready
	if exit := dynamiccontainers.LastExit(&status); exit != nil && !isUnready {
		return fmt.Errorf("container %s did not stay ready; its last exit code is %d (%s)", name, exit.ExitCode, exit.Reason)
	}
	return fmt.Errorf("container %s did not stay ready", name)
}

// readyAttempts returns the runtime container ID of each ready container, except for the named one.
func readyAttempts(pod *v1.Pod, except string) map[string]string {
	attempts := map[string]string{}
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		// A container that expires is a task, which can exit at any time.
		if c.Name == except || slices.Contains(c.Env, dynamiccontainers.ExpiryMarker) {
			continue
		}
		if status := statusOf(pod, c.Name); status.Ready && status.State.Running != nil {
			attempts[c.Name] = status.ContainerID
		}
	}
	return attempts
}

// firstRestarted returns the name of a container whose attempt no longer runs, or "".
func firstRestarted(pod *v1.Pod, attempts map[string]string) string {
	return firstMatch(pod, attempts, func(status v1.ContainerStatus) bool {
		return status.State.Running == nil || status.ContainerID != attempts[status.Name]
	})
}

// firstUnready returns the name of a container in attempts that is not ready, or "".
func firstUnready(pod *v1.Pod, attempts map[string]string) string {
	return firstMatch(pod, attempts, func(status v1.ContainerStatus) bool { return !status.Ready })
}

// firstMatch ignores the containers that have completed or were removed.
func firstMatch(pod *v1.Pod, attempts map[string]string, matches func(v1.ContainerStatus) bool) string {
	for _, name := range slices.Sorted(maps.Keys(attempts)) {
		c := find(pod, name)
		if c == nil || c.Name != name || hasSucceeded(pod, c) {
			continue
		}
		if matches(statusOf(pod, name)) {
			return name
		}
	}
	return ""
}

// overlapTime returns how long the new container of an Overlap must be ready before the old one is
// removed. Without a readiness probe, a container is ready even if it is about to crash.
func overlapTime(c *v1.Container) time.Duration {
	if c.ReadinessProbe == nil {
		return minVerification
	}
	return statusDelay
}

// verificationTime returns how long a container that the pod already has must have been running.
func (u *upgrade) verificationTime(name string) time.Duration {
	return max(readinessTime(u.pod, name, nil), u.servingTime(u.pod, name, nil))
}

// readinessTime returns how long the pod's status needs to show that the new container, or one of
// the others, fails its readiness probe.
func readinessTime(pod *v1.Pod, newName string, others []string) (longest time.Duration) {
	for _, name := range append([]string{newName}, others...) {
		if c := find(pod, name); c != nil && c.ReadinessProbe != nil {
			longest = max(longest, timeToFail(c.ReadinessProbe))
		}
	}
	return longest + statusDelay
}

// servingTime returns how long the pod must stay healthy under traffic. The new container has just
// started, so its initial delay counts.
func (u *upgrade) servingTime(pod *v1.Pod, newName string, others []string) time.Duration {
	if u.request.MinReady > 0 {
		return u.request.MinReady
	}
	longest := max(minVerification, u.rollout.observed.workload.MinReady)
	for _, name := range append([]string{newName}, others...) {
		c := find(pod, name)
		if c == nil || c.LivenessProbe == nil {
			continue
		}
		duration := timeToFail(c.LivenessProbe) + statusDelay
		if name == newName {
			duration += seconds(c.LivenessProbe.InitialDelaySeconds)
		}
		longest = max(longest, duration)
	}
	return longest
}

// timeToFail returns the longest time from the failure of a container to that of its probe.
func timeToFail(probe *v1.Probe) time.Duration {
	return seconds(probe.FailureThreshold*max(probe.PeriodSeconds, probe.TimeoutSeconds) + probe.TimeoutSeconds)
}

func seconds(n int32) time.Duration {
	return time.Duration(n) * time.Second
}

func gracePeriod(pod *v1.Pod) time.Duration {
	return time.Duration(ptr.Deref(pod.Spec.TerminationGracePeriodSeconds, 0)) * time.Second
}
