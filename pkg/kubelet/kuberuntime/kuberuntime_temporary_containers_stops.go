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
	"context"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/utils/ptr"
)

// prepareTemporaryStops limits what temporary containers can cost a pod whose containers are all
// about to be stopped. They get their grace period before the sidecars, but not at their expense.
// gracePeriodOverride and ordering can be nil.
func (m *kubeGenericRuntimeManager) prepareTemporaryStops(ctx context.Context, pod *v1.Pod, gracePeriodOverride *int64, ordering *terminationOrdering) {
	if !m.runtimeHelper.IsDynamicPod(pod.UID) {
		return
	}
	logger := klog.FromContext(ctx)
	// The spec lacks removed containers, and the sync's status lacks those that have just started.
	running, err := m.getContainers(ctx, listOptions{podUID: pod.UID, onlyRunningReady: true})
	if err != nil {
		logger.Error(err, "Failed to list temporary containers, stopping them like other containers", "pod", klog.KObj(pod))
		return
	}
	temporary := sets.New[string]()
	for _, c := range running {
		if c.Annotations[containerTemporaryAnnotation] == "" {
			continue
		}
		name := c.GetMetadata().GetName()
		temporary.Insert(name)
		if c.Annotations[containerTTYAnnotation] != "" {
			m.shortenStopOfTerminal(logger, pod, name, kubecontainer.BuildContainerID(m.runtimeName, c.Id))
		}
	}
	if ordering != nil && temporary.Len() > 0 {
		gracePeriod := setTerminationGracePeriod(ctx, pod, nil, "", kubecontainer.ContainerID{}, reasonUnknown)
		ordering.extendForTemporary(pod, temporary, ptr.Deref(gracePeriodOverride, gracePeriod))
	}
}

// shortenStopOfTerminal gives a temporary container with a terminal the minimum grace period. An
// interactive shell ignores SIGTERM, so it would delay the pod for the whole period.
func (m *kubeGenericRuntimeManager) shortenStopOfTerminal(logger klog.Logger, pod *v1.Pod, name string, id kubecontainer.ContainerID) {
	m.updateStopCheckpoint(logger, pod, name, id, func(c *stopCheckpoint) {
		if c.limitDeadline(minimumGracePeriodInSeconds) {
			logger.V(4).Info("Shortening the grace period of a terminal because its pod is stopping", "pod", klog.KObj(pod), "containerName", name, "deadline", c.Deadline)
		}
	})
}
