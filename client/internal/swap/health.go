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
	"fmt"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
)

const (
	// minReady is how long a container must stay ready even without probes. It also covers the delay
	// of the pod's status.
	minReady = 3 * time.Second
	// minRecovery is how long the pod's other containers may need to notice the new container.
	minRecovery = 10 * time.Second
)

// isHealthy returns true if the container, and each one that was ready before, has stayed ready for
// long enough (U3). It returns an error if there is no point in waiting.
func (u *upgrade) isHealthy(c *v1.Container) (bool, error) {
	r, status := u.record, statusOf(u.Pod, c.Name)
	if r.Method == Overlap && r.Failure == "" && !status.Ready {
		return false, notReadyError(u.Pod, c.Name)
	}
	// The stopped container can answer the probes of its successor until it has terminated.
	stopped, _ := dynamiccontainers.Removed(u.Pod, r.Stopped)
	if r.Method == Restart {
		stopped = status.ContainerID != r.ContainerID || status.State.Running == nil
	}
	if !stopped {
		u.Message = fmt.Sprintf("waiting for container %s to terminate", r.Stopped)
		return false, u.errorIf(u.enter("terminating", gracePeriod(u.Pod)))
	}
	if r.Failure != "" && !slices.Contains(r.Ready, r.Old.Name) {
		// The old container was not ready before either.
		return true, nil
	}

	names := append(slices.DeleteFunc(slices.Clone(r.Ready), func(name string) bool { return name == r.Old.Name }), c.Name)
	window, recovery := u.verificationTime(names...), max(probeWindow(u.Pod, names), minRecovery)
	if r.Failure != "" {
		window = minReady
	}
	// If the container happened to restart before the kubelet saw the new image, the kubelet is about
	// to stop this attempt too. Two tags of one image look the same.
	mayBeStale := r.Method == Restart && status.ImageID == r.ImageID
	if mayBeStale {
		window += gracePeriod(u.Pod)
	}
	timedOut := u.enter("starting", 0)
	if u.readySince.IsZero() {
		u.Message = fmt.Sprintf("waiting for container %s to be ready", c.Name)
		if !status.Ready {
			return false, u.startError(&status, mayBeStale, timedOut)
		}
		u.readySince, u.attempts, u.mayBeStale = u.now, attempts(u.Pod, names), mayBeStale
	}

	name, elapsed := u.unhealthy(c.Name), u.now.Sub(u.readySince)
	// A kubelet can overwrite the first successful probe with an older result.
	isFlap := status.State.Running != nil && status.ContainerID == u.attempts[c.Name] && elapsed < minReady
	switch {
	case name == c.Name && u.mayBeStale:
		u.readySince = time.Time{}
	case name == c.Name && !isFlap || name != "" && elapsed > recovery:
		return false, notReadyError(u.Pod, name)
	case name != "":
		// A probe can report the gap between the two containers after that gap has ended.
		u.attempts = attempts(u.Pod, names)
		u.Message = fmt.Sprintf("waiting for container %s to be ready again", name)
	default:
		u.Message = fmt.Sprintf("verifying that the pod stays healthy for %v", window)
	}
	return u.hasHeld(name == "", window), nil
}

// startError returns an error if a container that is not ready yet has failed.
func (u *upgrade) startError(status *v1.ContainerStatus, mayBeStale, timedOut bool) (err error) {
	reason := ptr.Deref(status.State.Waiting, v1.ContainerStateWaiting{}).Reason
	switch pending := dynamiccontainers.PendingUpdate(u.Pod); {
	case u.record.Failure != "":
		// A rollback has no alternative, and the kubelet keeps retrying.
	case pending != nil:
		err = fmt.Errorf("the kubelet cannot allocate container %s: %s: %s", status.Name, pending.Reason, pending.Message)
	case u.record.Method == Replace && slices.Contains(u.SkipPlaceholders, stop):
		// The container may have exited only because the old one still had its port.
		_, err = dynamiccontainers.Started(u.Pod, status.Name)
	case u.record.Method != Restart:
		_, err = dynamiccontainers.Ready(u.Pod, status.Name)
	case status.ContainerID != "" && status.State.Running == nil && !mayBeStale:
		err = notReadyError(u.Pod, status.Name)
	case reason != "" && reason != "ContainerCreating" && reason != "PodInitializing" && u.now.Sub(u.since) > minRecovery:
		// At first, the reason can be that of the old image.
		err = fmt.Errorf("container %s cannot start: %s", status.Name, dynamiccontainers.Explain(u.Pod, status.Name))
	}
	if err != nil {
		return err
	}
	return u.errorIf(timedOut)
}

func (u *upgrade) errorIf(timedOut bool) error {
	if timedOut {
		return u.timeoutError()
	}
	return nil
}

func notReadyError(pod *v1.Pod, name string) error {
	status := statusOf(pod, name)
	if exit := dynamiccontainers.LastExit(&status); exit != nil && (status.State.Running == nil || status.Ready) {
		return fmt.Errorf("container %s did not stay ready; its last exit code is %d (%s)", name, exit.ExitCode, exit.Reason)
	}
	return fmt.Errorf("container %s did not stay ready", name)
}

func attempts(pod *v1.Pod, names []string) map[string]string {
	result := map[string]string{}
	for _, name := range names {
		result[name] = statusOf(pod, name).ContainerID
	}
	return result
}

// unhealthy returns the name of a container in attempts that has restarted or is not ready, or "".
// The upgraded container comes first. Any other may complete or be removed.
func (u *upgrade) unhealthy(upgraded string) string {
	for _, name := range append([]string{upgraded}, slices.Sorted(maps.Keys(u.attempts))...) {
		c, status := find(u.Pod, name), statusOf(u.Pod, name)
		if name != upgraded && (c == nil || hasCompleted(u.Pod, c)) {
			continue
		}
		if c == nil || !status.Ready || status.ContainerID != u.attempts[name] {
			return name
		}
	}
	return ""
}

// hasCompleted returns true if the container has succeeded and is not restarted.
func hasCompleted(pod *v1.Pod, c *v1.Container) bool {
	if restartPolicy(pod, c) == v1.ContainerRestartPolicyAlways {
		return false
	}
	exit := statusOf(pod, c.Name).State.Terminated
	return exit != nil && exit.ExitCode == 0
}

// verificationTime returns how long the named containers must stay ready.
func (u *upgrade) verificationTime(names ...string) time.Duration {
	return max(probeWindow(u.Pod, names), u.MinReady, u.workload.MinReady)
}

// probeWindow returns the longest time until the pod's status shows that one of the containers
// fails. The last of them has just started.
func probeWindow(pod *v1.Pod, names []string) (window time.Duration) {
	toFail := func(probe *v1.Probe) time.Duration {
		return time.Duration(probe.FailureThreshold*max(probe.PeriodSeconds, probe.TimeoutSeconds)+probe.TimeoutSeconds) * time.Second
	}
	for i, name := range names {
		c := ptr.Deref(find(pod, name), v1.Container{})
		if c.ReadinessProbe != nil {
			window = max(window, toFail(c.ReadinessProbe))
		}
		if c.LivenessProbe != nil {
			// The container stays ready until the kubelet has stopped it.
			duration := toFail(c.LivenessProbe) + gracePeriod(pod)
			if i == len(names)-1 {
				duration += time.Duration(c.LivenessProbe.InitialDelaySeconds) * time.Second
			}
			window = max(window, duration)
		}
	}
	return window + minReady
}

func gracePeriod(pod *v1.Pod) time.Duration {
	return time.Duration(ptr.Deref(pod.Spec.TerminationGracePeriodSeconds, 0)) * time.Second
}
