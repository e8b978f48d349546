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
	"fmt"
	"slices"
	"strconv"
	"time"

	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/util/flowcontrol"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

const (
	// containerGenerationAnnotation has the generation of the pod with which the container was added.
	containerGenerationAnnotation = "io.kubernetes.container.generation"
	// containerTTYAnnotation is set on containers with a terminal: who attaches to one that was
	// removed must know.
	containerTTYAnnotation = "io.kubernetes.container.tty"
)

var _ kubecontainer.DynamicRuntime = &kubeGenericRuntimeManager{}

// removedStages are those of what is left of removed containers.
var removedStages = []kubecontainer.ContainerStage{
	kubecontainer.ContainerRemoving, kubecontainer.ContainerRemoved, kubecontainer.ContainerSuperseded, kubecontainer.ContainerExpired,
}

// ClassifyContainers implements kubecontainer.DynamicRuntime.
func (m *kubeGenericRuntimeManager) ClassifyContainers(desiredPod, allocatedPod *v1.Pod, podStatus *kubecontainer.PodStatus) *kubecontainer.PodStatus {
	in := kubecontainer.ContainersInput{
		Desired: desiredPod, Allocated: allocatedPod, Now: time.Now(), Generations: m.runtimeHelper.GetContainerGenerations(allocatedPod.UID),
	}
	m.containerStarts.describe(allocatedPod.UID, &in)
	in.IsExpired = m.isExpired(allocatedPod)
	classified := podStatus.Classify(in)
	m.removedContainers.update(klog.TODO(), allocatedPod.UID, classified.Containers.In(removedStages...).Statuses())
	m.removedContainers.keep(allocatedPod, classified)
	return classified
}

// addDynamicAnnotations records what must be known of a main container when its spec is not in the pod any
// more, if it can be removed.
func (m *kubeGenericRuntimeManager) addDynamicAnnotations(annotations map[string]string, pod *v1.Pod, container *v1.Container) error {
	if !kubecontainer.AllocatesPodSpec(pod) || !kubecontainer.IsRegularContainer(&pod.Spec, container.Name) {
		return nil
	}
	generation, err := m.runtimeHelper.GetContainerGeneration(pod, container)
	if err != nil {
		// The next sync would abandon the start: that it ends here is no failure.
		m.containerStarts.abandon(pod.UID, container)
		return err
	}
	annotations[containerGenerationAnnotation] = strconv.FormatInt(generation, 10)
	if container.TTY {
		annotations[containerTTYAnnotation] = "true"
	}
	return nil
}

// containerGeneration returns what addDynamicAnnotations has recorded, or nil.
func containerGeneration(annotations map[string]string) *int64 {
	generation, err := strconv.ParseInt(annotations[containerGenerationAnnotation], 10, 64)
	if err != nil {
		return nil
	}
	return &generation
}

// withoutHeldBack returns the indices without those of the containers that this sync must not start:
// they wait for the end of a removed container of their name, or of a start.
func (m *kubeGenericRuntimeManager) withoutHeldBack(pod *v1.Pod, podStatus *kubecontainer.PodStatus, containersToStart []int) []int {
	return slices.DeleteFunc(containersToStart, func(idx int) bool {
		name := pod.Spec.Containers[idx].Name
		if podStatus.Containers.Has(name, kubecontainer.ContainerStarting) {
			m.containerStarts.skip(pod.UID, name)
			return true
		}
		return podStatus.Containers.Has(name, kubecontainer.ContainerWaiting)
	})
}

// releaseNames makes the containers to start afresh that have the name of a removed container: what
// is left of that one is deleted first. It returns the containers that can be started now.
func (m *kubeGenericRuntimeManager) releaseNames(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, backOff *flowcontrol.Backoff, containersToStart []int, result *kubecontainer.PodSyncResult) []int {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return containersToStart
	}
	return slices.DeleteFunc(m.withoutHeldBack(pod, podStatus, containersToStart), func(idx int) bool {
		return !m.releaseName(ctx, pod, podStatus, backOff, &pod.Spec.Containers[idx], result)
	})
}

// releaseEphemeralNames is releaseNames for ephemeral containers. They are not allocated: one that
// has the name of a main container waits until the removal of that one is. What is being started is left out.
func (m *kubeGenericRuntimeManager) releaseEphemeralNames(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, backOff *flowcontrol.Backoff, containersToStart []int, result *kubecontainer.PodSyncResult) []int {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return containersToStart
	}
	return slices.DeleteFunc(containersToStart, func(idx int) bool {
		container := (*v1.Container)(&pod.Spec.EphemeralContainers[idx].EphemeralContainerCommon)
		return m.containerStarts.isBusy(pod.UID, container.Name) || kubecontainer.IsRegularContainer(&pod.Spec, container.Name) || podStatus.Containers.Has(container.Name, kubecontainer.ContainerRemoving) ||
			!m.releaseName(ctx, pod, podStatus, backOff, container, result)
	})
}

// releaseName makes the container start afresh unless it is restarted. It returns false if what is
// left of a removed container of its name cannot be deleted: then the sync has failed, and is repeated soon.
func (m *kubeGenericRuntimeManager) releaseName(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, backOff *flowcontrol.Backoff, container *v1.Container, result *kubecontainer.PodSyncResult) bool {
	if podStatus.FindContainerStatusByName(container.Name) != nil {
		return true
	}
	// What was there from the start has its own back-off, not that of another container.
	if m.runtimeHelper.GetContainerGenerations(pod.UID)[container.Name] != 0 || !kubecontainer.IsRegularContainer(&pod.Spec, container.Name) {
		backOff.DeleteEntry(GetBackoffKey(pod, container))
	}
	for _, status := range podStatus.Containers.In(kubecontainer.ContainerSuperseded).Statuses() {
		if status.Name != container.Name {
			continue
		}
		if err := m.deleteRemovedContainer(ctx, pod, status); err != nil {
			failure := kubecontainer.NewSyncResult(kubecontainer.StartContainer, container.Name)
			failure.Fail(ErrCreateContainer, fmt.Sprintf("failed to delete the removed container with the same name: %v", err))
			result.AddSyncResult(failure)
			return false
		}
	}
	return true
}

// hasSetApartContainerCreated returns true if the runtime has made a container for the pod that was removed
// since, or is being started.
func hasSetApartContainerCreated(podStatus *kubecontainer.PodStatus) bool {
	return slices.ContainsFunc(podStatus.SetApartContainerStatuses, func(s *kubecontainer.Status) bool {
		return s.State != kubecontainer.ContainerStateUnknown
	})
}

// activeStatuses returns the statuses of the containers that the evented PLEG knows of a sandbox if
// it is the active one of its pod. Without them the pod would not be known to have started after a
// swap of all its containers.
func activeStatuses(sandbox *runtimeapi.PodSandboxStatus, statuses []*kubecontainer.Status) []*kubecontainer.Status {
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) || sandbox.State != runtimeapi.PodSandboxState_SANDBOX_READY {
		return nil
	}
	return slices.Clone(statuses)
}
