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
	"cmp"
	"context"
	"time"

	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	v1 "k8s.io/api/core/v1"
	crierror "k8s.io/cri-api/pkg/errors"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// executePreStopHookInSlot is executePreStopHook, limited like a stop if the hook runs a command.
func (m *kubeGenericRuntimeManager) executePreStopHookInSlot(ctx context.Context, pod *v1.Pod, id kubecontainer.ContainerID, container *v1.Container, gracePeriod int64, ordering *terminationOrdering) int64 {
	if container.Lifecycle.PreStop.Exec != nil {
		defer m.acquireStopSlot(ctx, pod, id, ordering)()
	}
	elapsed := m.executePreStopHook(ctx, pod, id, container, gracePeriod)
	if ordering.awaitsTemporary(container.Name) {
		// The end of the grace period is unknown until the stop signal. If the kubelet restarts before
		// that, the period begins again, as in a plain pod.
		m.updateStopCheckpoint(klog.FromContext(ctx), pod, container.Name, id, func(c *stopCheckpoint) { c.Deadline = time.Time{} })
	}
	return elapsed
}

// runPreStopHook runs the container's preStop hook once. Concurrent callers wait for the same run.
func (m *kubeGenericRuntimeManager) runPreStopHook(ctx context.Context, pod *v1.Pod, id kubecontainer.ContainerID, container *v1.Container, gracePeriod int64) error {
	logger := klog.FromContext(ctx)
	run := func() error {
		_, err := m.runner.Run(ctx, id, pod, container, container.Lifecycle.PreStop)
		return err
	}
	if !kubecontainer.AllocatesPodSpec(pod) {
		return run()
	}
	_, err, _ := m.preStopHooks.Do(id.ID, func() (any, error) {
		if m.stopProgress(logger, pod, container.Name, id).PreStopDone {
			logger.V(4).Info("Skipping the preStop hook because an earlier attempt has run it", "pod", klog.KObj(pod), "containerName", container.Name, "containerID", id.String())
			return nil, nil
		}
		err := m.withinGracePeriod(logger, pod, container.Name, id, gracePeriod, run)
		// A crash of the runtime interrupts the hook.
		if grpcstatus.Code(err) != codes.Unavailable {
			m.updateStopCheckpoint(logger, pod, container.Name, id, func(c *stopCheckpoint) { c.PreStopDone = true })
		}
		return nil, err
	})
	return err
}

// stopContainer sends the container its stop signal, and kills it after gracePeriod seconds. The
// grace period begins when a slot is available, unless a hook or an earlier attempt has begun it.
func (m *kubeGenericRuntimeManager) stopContainer(ctx context.Context, pod *v1.Pod, name string, id kubecontainer.ContainerID, gracePeriod int64, ordering *terminationOrdering) error {
	defer m.acquireStopSlot(ctx, pod, id, ordering)()
	logger := klog.FromContext(ctx)
	// The caller rounds down a sidecar's hook and its wait separately, which can add a second.
	if remaining := m.remainingGracePeriod(logger, pod, name, id, gracePeriod) + ordering.extension(name); remaining < gracePeriod-1 {
		gracePeriod = max(remaining, minimumGracePeriodInSeconds)
	}
	return m.withinGracePeriod(logger, pod, name, id, gracePeriod, func() error {
		return m.runtimeService.StopContainer(ctx, id.ID, gracePeriod)
	})
}

// getContainerSpecToKill returns the part of the container's spec that killContainer needs. For a
// removed container, it comes from the annotations of the runtime container.
func (m *kubeGenericRuntimeManager) getContainerSpecToKill(ctx context.Context, pod *v1.Pod, name string, id kubecontainer.ContainerID, reason containerKillReason) (*v1.Container, error) {
	mayBeRemoved := reason == reasonRemoved
	if reason == reasonUnknown {
		// When the kubelet kills a whole pod, it does not know whether the name has been reused.
		mayBeRemoved = m.runtimeHelper.IsDynamicPod(pod.UID)
	}
	allocated := kubecontainer.GetContainerSpec(pod, name)
	if allocated != nil && !mayBeRemoved {
		return allocated, nil
	}
	_, container, err := m.restoreSpecsFromContainerLabels(ctx, id)
	if err == nil {
		return container, nil
	}
	// A deleted runtime container needs no hook. Killing a whole pod is not retried, and its sandbox
	// is stopped even after an error.
	if crierror.IsNotFound(err) || reason == reasonUnknown {
		return cmp.Or(allocated, &v1.Container{Name: name}), nil
	}
	return container, err
}
