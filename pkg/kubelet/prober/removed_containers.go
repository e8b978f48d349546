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
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// stopRemovedContainers stops the probes of removed containers in the same order as for a
// terminating pod: liveness and startup probes immediately, and readiness probes after the
// container exits. A new container with the same name gets new workers. The caller must hold
// m.workerLock.
func (m *manager) stopRemovedContainers(logger klog.Logger, pod *v1.Pod) {
	for key, worker := range m.workers {
		if key.podUID != pod.UID {
			continue
		}
		spec := kubecontainer.GetContainerSpec(pod, key.containerName)
		if kubecontainer.IsSameContainer(&worker.container, spec) {
			continue
		}
		// The readiness probe runs until the container exits, unless a new container has its name.
		isNameReused := spec != nil
		if key.probeType == readiness && !isNameReused && m.isRunning(key.podUID, key.containerName) {
			continue
		}
		logger.V(3).Info("Stopping the probe of a removed container", "pod", klog.KObj(pod), "containerName", key.containerName, "probeType", key.probeType)
		worker.stop()
		// The worker exits asynchronously. Delete its entry now, so that it does not block the worker of
		// a new container with the same name.
		delete(m.workers, key)
	}
}

// delayFirstProbe sleeps. If the worker is stopped in the meantime, it removes the worker and
// returns false. The worker of a removed container would otherwise remain for up to its period.
func (w *worker) delayFirstProbe(delay time.Duration) bool {
	var stopCh <-chan struct{}
	if kubecontainer.AllocatesPodSpec(w.pod) {
		stopCh = w.stopCh
	}
	select {
	case <-time.After(delay):
		return true
	case <-stopCh:
		w.probeManager.removeExitedWorker(w)
		return false
	}
}

// isRunning returns true if the pod status reports the regular container as running.
func (m *manager) isRunning(podUID types.UID, containerName string) bool {
	podStatus, _ := m.statusManager.GetPodStatus(podUID)
	return podutil.GetExistingContainerStatus(podStatus.ContainerStatuses, containerName).State.Running != nil
}

// wasReportedUnready returns true if the pod supports added containers, and the API server does not
// report the named container as ready. The pod's Ready condition does not answer this, because a
// pod can be ready without a container that is, or was, exempt from pod readiness.
func wasReportedUnready(pod *v1.Pod, containerName string) bool {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return false
	}
	statuses := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
	return !podutil.GetExistingContainerStatus(statuses, containerName).Ready
}

// stopWorkers stops the pod's workers for which selected returns true, including the workers of
// removed containers.
func (m *manager) stopWorkers(podUID types.UID, selected func(probeKey) bool) {
	for key, worker := range m.workers {
		if key.podUID == podUID && selected(key) {
			worker.stop()
		}
	}
}

// isReplaced returns true if a new container with the same name has its own worker. The stopped
// worker must not probe that container, because it would delete the results when it exits.
func (w *worker) isReplaced() bool {
	if !kubecontainer.AllocatesPodSpec(w.pod) {
		return false
	}
	current, ok := w.probeManager.getWorker(w.pod.UID, w.container.Name, w.probeType)
	return ok && current != w
}

// removeExitedWorker removes the worker, unless a new worker has replaced it.
func (m *manager) removeExitedWorker(w *worker) {
	m.workerLock.Lock()
	defer m.workerLock.Unlock()
	if key := (probeKey{w.pod.UID, w.container.Name, w.probeType}); m.workers[key] == w {
		delete(m.workers, key)
	}
}
