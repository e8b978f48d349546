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

package kubelet

import (
	"testing"

	"github.com/stretchr/testify/assert"
	v1 "k8s.io/api/core/v1"
	klogtesting "k8s.io/klog/v2/ktesting"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

func TestWaitingContainersAreLogged(t *testing.T) {
	_, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	pod := podOfContainers("main")
	kl.podManager.SetPods([]*v1.Pod{pod})
	kl.statusManager.SetPodResizePendingCondition(pod.UID, "OutOfcpu", "not enough cpu", pod.Generation)
	waiting := func(name, reason, message string) v1.ContainerStatus {
		return v1.ContainerStatus{Name: name, State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: reason, Message: message}}}
	}
	statuses := []v1.ContainerStatus{
		waiting("unallocated", v1.ContainerReasonUnallocated, ""),
		waiting("volume", ContainerCreating, "volume is not mounted"),
		waiting("failed", "CreateContainerError", "secret-value"),
	}
	logAt := func(level int, podStatus *kubecontainer.PodStatus) string {
		logger := klogtesting.NewLogger(t, klogtesting.NewConfig(klogtesting.BufferLogs(true), klogtesting.Verbosity(level)))
		kl.logWaitingContainers(logger, pod, podStatus, statuses)
		return logger.GetSink().(klogtesting.Underlier).GetBuffer().String()
	}
	dynamic := asDynamic(pod, statusOfMain(), nil)

	log := logAt(4, dynamic)
	assert.Contains(t, log, `containerName="unallocated" reason="Unallocated" message="the pod update is Deferred: not enough cpu"`)
	assert.Contains(t, log, `containerName="volume" reason="ContainerCreating" message="volume is not mounted"`)
	assert.Contains(t, log, `containerName="failed" reason="CreateContainerError"`)
	assert.NotContains(t, log, "secret-value")

	log = logAt(4, statusOfMain())
	assert.Contains(t, log, `containerName="unallocated"`)
	assert.NotContains(t, log, `containerName="volume"`, "the pod is not dynamic")

	assert.Empty(t, logAt(3, dynamic))
}
