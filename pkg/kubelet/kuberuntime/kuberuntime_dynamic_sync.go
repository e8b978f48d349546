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
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	runtimeutil "k8s.io/kubernetes/pkg/kubelet/kuberuntime/util"
	"k8s.io/utils/ptr"
)

// PreparePodSync implements kubecontainer.DynamicRuntime.
func (m *kubeGenericRuntimeManager) PreparePodSync(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, reported *v1.PodStatus) kubecontainer.SyncPlan {
	logger := klog.FromContext(ctx)
	cancelStaleStarts(logger, pod, podStatus)
	m.shortenStopsOfRemovedContainers(logger, pod, podStatus)
	podStatus.PendingRestarts = m.pendingRestarts(logger, pod, podStatus, reported)
	podStatus.LostAttempts = sets.New[string]()
	for name := range podStatus.AddedContainers {
		if hasLostAttempts(podStatus, reported, name) {
			podStatus.LostAttempts.Insert(name)
		}
	}
	m.updateHeldResources(logger, pod, podStatus, reported)
	m.updateActuatedVolumes(logger, pod)
	// The pod cgroup must grow before fitToAllocation lets any container grow.
	cgroupErr := m.syncPodCgroup(ctx, pod, podStatus, reported)
	return kubecontainer.SyncPlan{PodToActuate: m.fitToAllocation(logger, pod, podStatus), PodCgroupError: cgroupErr}
}

// prepareSandboxStop returns the containers and sandboxes to kill when a sync stops the sandbox. If
// the pod is dynamic or becomes dynamic, the containers restart in the next sandbox unless their
// restart policy is Never.
func (m *kubeGenericRuntimeManager) prepareSandboxStop(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus) kubecontainer.Pod {
	runningPod := m.CancelStarts(ctx, podStatus)
	// If the pod has completed or gets no new sandbox, the exit of a sidecar or command is final.
	hasDied, _, _, _ := runtimeutil.PodSandboxChanged(pod, podStatus)
	reinitializes := hasDied && shouldRestartOnFailure(pod)
	for _, running := range runningPod.Containers {
		isSidecar := podcontainers.Find(pod.Spec.InitContainers, running.Name) != nil
		if !reinitializes && (isSidecar || podStatus.IsCommand(pod, running.Name)) {
			continue
		}
		c := kubecontainer.GetContainerSpec(pod, running.Name)
		if c != nil && ptr.Deref(c.RestartPolicy, v1.ContainerRestartPolicy(pod.Spec.RestartPolicy)) != v1.ContainerRestartPolicyNever {
			m.checkpointRestart(klog.FromContext(ctx), pod, podStatus, running.Name, running.ID)
		}
	}
	return runningPod
}

// activeStatuses returns the statuses from the evented PLEG if their sandbox is ready. A dynamic
// pod needs ActiveContainerStatuses to tell whether it is initialized.
func activeStatuses(sandbox *runtimeapi.PodSandboxStatus, statuses []*kubecontainer.Status) []*kubecontainer.Status {
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) || sandbox.State != runtimeapi.PodSandboxState_SANDBOX_READY {
		return nil
	}
	return slices.Clone(statuses)
}
