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

package podautoscaler

import (
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	metricsclient "k8s.io/kubernetes/pkg/controller/podautoscaler/metrics"
)

// matchContainers ensures that the usage and the requests of each dynamically updated pod cover the
// same containers. Metrics lag behind the pod spec, so containers may have been added or removed
// since the sample was taken. The function modifies its arguments:
//   - It subtracts the usage of removed containers from metrics. If all measured containers of a
//     pod were removed, it deletes the pod's entry.
//   - It replaces each updated pod in pods with a copy that omits the containers that are too new
//     to have been measured.
func matchContainers(pods []*v1.Pod, metrics metricsclient.PodMetricsInfo, resource v1.ResourceName) {
	for i, pod := range pods {
		metric := metrics[pod.Name]
		if len(metric.Measured) == 0 || !podcontainers.IsDynamicallyUpdated(pod) {
			continue
		}
		present := sets.New[string]()
		for c := range podutil.ContainerIter(&pod.Spec, podutil.AllContainers) {
			present.Insert(c.Name)
		}
		measured := sets.New[string]()
		metric.Value = 0
		for _, c := range metric.Measured {
			if present.Has(c.Name) {
				measured.Insert(c.Name)
				metric.Value += c.Usage.Name(resource, "").MilliValue()
			}
		}
		if measured.Len() == 0 {
			delete(metrics, pod.Name)
			continue
		}
		metrics[pod.Name] = metric

		matched := *pod
		matched.Spec.Containers = slices.DeleteFunc(slices.Clone(pod.Spec.Containers), func(c v1.Container) bool {
			return !measured.Has(c.Name) && isNewerThan(pod, c.Name, metric.Timestamp.Add(-metric.Window))
		})
		pods[i] = &matched
	}
}

// isNewerThan returns true if the container is waiting for its first start, or first started after
// the given time. It returns false for a container that is crashing or failing to start, so that
// its requests still count toward utilization.
func isNewerThan(pod *v1.Pod, container string, start time.Time) bool {
	status, found := podutil.GetContainerStatus(pod.Status.ContainerStatuses, container)
	switch {
	case !found:
		return true
	case status.RestartCount > 0 || status.LastTerminationState.Terminated != nil:
		return false
	case status.State.Waiting != nil:
		return slices.Contains([]string{v1.ContainerReasonUnallocated, "WaitingForResources", "ContainerCreating", "PullingImage"}, status.State.Waiting.Reason)
	}
	return status.State.Running != nil && status.State.Running.StartedAt.After(start)
}
