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

package kuberuntime

import (
	"math"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/utils/ptr"
)

// signalDelay is how long a call usually needs to reach a container.
const signalDelay = 500 * time.Millisecond

// shortenStopsOfRemovedContainers applies the pod's grace period to the stops that began before
// their container was removed, and that may have the longer grace period of a probe. Such a stop is
// canceled when the pod's grace period ends. The next sync then stops the container again.
func (m *kubeGenericRuntimeManager) shortenStopsOfRemovedContainers(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus) {
	for _, s := range podStatus.TerminatingStatuses() {
		op := podStatus.Operations.Get(s.Name)
		if !op.InProgress() || op.Value.Action != kubecontainer.KillContainer || !hasProbeGracePeriod(op.Value.Container) {
			continue
		}
		m.updateStopCheckpoint(logger, pod, s.Name, s.ID, func(c *stopCheckpoint) {
			if c.limitDeadline(ptr.Deref(pod.Spec.TerminationGracePeriodSeconds, 0)) {
				logger.V(4).Info("Shortening the grace period of a container that was removed while it was stopping", "pod", klog.KObj(pod), "containerName", s.Name, "deadline", c.Deadline)
				time.AfterFunc(time.Until(c.Deadline), func() { op.Cancel(errContainerRemoved) })
			}
		})
	}
}

func hasProbeGracePeriod(c *v1.Container) bool {
	return c != nil && slices.ContainsFunc([]*v1.Probe{c.LivenessProbe, c.StartupProbe}, func(probe *v1.Probe) bool {
		return probe != nil && probe.TerminationGracePeriodSeconds != nil
	})
}

// remainingGracePeriod limits gracePeriod to what is left of an earlier attempt to stop the
// container. Both values are in seconds.
func (m *kubeGenericRuntimeManager) remainingGracePeriod(logger klog.Logger, pod *v1.Pod, name string, id kubecontainer.ContainerID, gracePeriod int64) int64 {
	deadline := m.stopProgress(logger, pod, name, id).Deadline
	if deadline.IsZero() {
		return gracePeriod
	}
	secondsLeft := max(int64(math.Ceil(time.Until(deadline).Seconds())), 0)
	if secondsLeft >= gracePeriod {
		return gracePeriod
	}
	logger.V(4).Info("Continuing a grace period that has already begun", "pod", klog.KObj(pod), "containerName", name, "containerID", id.String(), "gracePeriod", secondsLeft)
	return secondsLeft
}

// withinGracePeriod checkpoints the end of the grace period, unless an earlier end is already
// checkpointed, and then makes a call that tells the container to stop.
func (m *kubeGenericRuntimeManager) withinGracePeriod(logger klog.Logger, pod *v1.Pod, name string, id kubecontainer.ContainerID, gracePeriod int64, call func() error) error {
	began := time.Now()
	var previous time.Time
	m.updateStopCheckpoint(logger, pod, name, id, func(c *stopCheckpoint) {
		previous = c.Deadline
		c.limitDeadline(gracePeriod)
		c.Interrupted = c.Interrupted || podcontainers.IsTemporary(pod, name)
	})
	err := call()
	if grpcstatus.Code(err) == codes.Unavailable && time.Since(began) < signalDelay {
		// The runtime is down, so the grace period has probably not begun. Interrupted stays, because
		// the runtime may have sent the signal, and a cut command must never look completed.
		m.updateStopCheckpoint(logger, pod, name, id, func(c *stopCheckpoint) { c.Deadline = previous })
	}
	return err
}
