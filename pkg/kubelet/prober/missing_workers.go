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

package prober

import (
	"context"
	"time"

	v1 "k8s.io/api/core/v1"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// Allocations is the part of the allocation manager that tells added containers from original ones.
type Allocations interface {
	GetDynamicAllocation(pod *v1.Pod) (_ *v1.Pod, added map[string]int64, dynamic bool)
}

// WithAllocations lets m recognize added containers, and returns m. m must come from NewManager.
func WithAllocations(m Manager, allocations Allocations) Manager {
	m.(*manager).allocations = allocations
	return m
}

// startMissingWorkers replaces the loop of AddPod in a dynamically updated pod. The caller must
// hold m.workerLock.
//
// A plain pod keeps that loop, because the results of its workers cause the syncs that decide when
// its containers restart.
func (m *manager) startMissingWorkers(ctx context.Context, pod *v1.Pod) {
	var added map[string]int64
	if m.allocations != nil {
		_, added, _ = m.allocations.GetDynamicAllocation(pod)
	}
	for _, c := range append(pod.Spec.Containers, getRestartableInitContainers(pod)...) {
		probes := map[probeType]*v1.Probe{startup: c.StartupProbe, readiness: c.ReadinessProbe, liveness: c.LivenessProbe}
		for _, probeType := range [...]probeType{startup, readiness, liveness} {
			key := probeKey{pod.UID, c.Name, probeType}
			hasWorker := m.workers[key] != nil
			// As in a plain pod, an original container gets no worker after the first one that exists. An
			// added container must, because that worker can be from an earlier container with its name.
			if hasWorker && added[c.Name] == 0 {
				break
			}
			if !hasWorker && probes[probeType] != nil && m.needsWorker(pod, &c, probes[probeType]) {
				m.workers[key] = newWorker(m, probeType, pod, c)
				go m.workers[key].run(ctx)
			}
		}
	}
}

// needsWorker returns false if the container has exited and will not restart. A worker would report
// a failure and exit, and the failure would trigger a pod sync that starts the worker again, in an
// endless loop.
func (m *manager) needsWorker(pod *v1.Pod, container *v1.Container, probe *v1.Probe) bool {
	// Shortly after the kubelet starts, a worker delays its first probe. After a node reboot, the
	// container may be running again by then.
	if time.Since(m.start) < time.Duration(probe.PeriodSeconds)*time.Second {
		return true
	}
	podStatus, _ := m.statusManager.GetPodStatus(pod.UID)
	status, ok := podutil.GetContainerStatus(podStatus.ContainerStatuses, container.Name)
	if !ok || status.State.Terminated == nil {
		return true
	}
	return podutil.ContainerShouldRestart(*container, pod.Spec, status.State.Terminated.ExitCode)
}
