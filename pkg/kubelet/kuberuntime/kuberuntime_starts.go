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
	"errors"
	"strconv"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/flowcontrol"
	"k8s.io/component-helpers/podcontainers"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/images"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
	"k8s.io/kubernetes/pkg/kubelet/operations"
)

// Only a start uses all the states of an operations.Operation:
//
//	State      The start                                      If the start is canceled
//	Preparing  pulls its images                               nothing remains
//	Prepared   waits for its volumes, then for a start slot   nothing remains
//	Committed  creates and starts the container, and then     the container still starts, but its
//	           runs the postStart hook                        hook is interrupted
//
// A committed start can still cancel itself before it creates the container (confirmAllocation).
// If its hook is interrupted, the start stops the container as its cleanup (killAfterPostStart). A
// later sync stops any other container that should not run.

// maxConcurrentStarts limits the containers per pod that the runtime creates or starts at a time.
const maxConcurrentStarts = 10

// runStart starts a container through runOperation. start must store any failure in its argument.
func (m *kubeGenericRuntimeManager) runStart(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, spec *startSpec, backOff *flowcontrol.Backoff, syncResult *kubecontainer.PodSyncResult, start func(context.Context, *kubecontainer.SyncResult) error) error {
	operation := newStartOperation(pod, podStatus, spec)
	operation.RetryDelay = nextRetryDelay(podStatus, operation)
	isNew := isNewContainer(podStatus, spec)
	if isAddedStart(operation) {
		ctx = images.ForAddedContainer(ctx, isNew && !isPullError(previousFailure(podStatus, operation)))
	}
	resetBackoff := func() { backOff.DeleteEntry(GetBackoffKey(pod, spec.container)) }
	if isNew || failedInPreviousSandbox(podStatus, operation) {
		resetBackoff()
	}
	return runOperation(ctx, pod, podStatus, operation, syncResult, func(ctx context.Context, op *kubecontainer.Operation) error {
		began := time.Now()
		if isNew {
			m.deleteLogsOfName(klog.FromContext(ctx), pod, operation.Name)
		}
		if !podStatus.Dynamic {
			// PreviousExit is only for the first start, even if the pod becomes dynamic before a retry.
			m.updateStopCheckpoint(klog.FromContext(ctx), pod, operation.Name, operation.ContainerID, func(c *stopCheckpoint) { c.PreviousExit = nil })
		}
		if operation.Temporary {
			ctx = images.ReportSlowPulls(ctx, func(isPulling bool) {
				operation.Pulling.Store(isPulling)
				op.Notify()
			})
		}
		spec.operation = op
		err := start(ctx, operation.Result)
		if err != nil && operations.IsCanceled(ctx) {
			// The update that canceled the start may be reverted. That must not cause a backoff.
			resetBackoff()
		}
		if err == nil && isNew && operation.Generation != 0 {
			metrics.AddedContainerStartDuration.Observe(metrics.SinceInSeconds(began))
		}
		return err
	})
}

// isNewContainer returns true if an added or ephemeral container of a dynamic pod has never been
// created. It must not inherit the backoff or the restart count of a removed container with its
// name.
func isNewContainer(podStatus *kubecontainer.PodStatus, spec *startSpec) bool {
	name := spec.container.Name
	isOriginal := podStatus.AddedContainers[name] == 0 && spec.ephemeralContainer == nil
	if !podStatus.Dynamic || isOriginal {
		return false
	}
	return podStatus.FindContainerStatusByName(name) == nil && !podStatus.LostAttempts.Has(name)
}

// failedInPreviousSandbox returns true if the runtime rejected the container's last start in
// another sandbox. A dynamic pod sees an exit so early that it can attempt a restart while the
// sandbox is dying. That failure must not delay the start in the next sandbox.
func failedInPreviousSandbox(podStatus *kubecontainer.PodStatus, start *kubecontainer.ContainerOperation) bool {
	if !podStatus.Dynamic {
		return false
	}
	last := podStatus.Operations.Get(start.Name)
	if last == nil || last.Value.SandboxID == start.SandboxID {
		return false
	}
	err := last.Value.Result.Error
	return errors.Is(err, ErrCreateContainer) || errors.Is(err, kubecontainer.ErrRunContainer)
}

// deleteLogsOfName deletes the logs of a removed container, from which the kubelet would derive the
// restart count of the next container with that name.
func (m *kubeGenericRuntimeManager) deleteLogsOfName(logger klog.Logger, pod *v1.Pod, name string) {
	if err := m.osInterface.RemoveAll(BuildContainerLogsDirectory(m.podLogsDirectory, pod.Namespace, pod.Name, pod.UID, name)); err != nil {
		logger.Error(err, "Failed to delete the logs of a removed container", "pod", klog.KObj(pod), "containerName", name)
	}
}

// commitStart must be called before a container is created. It returns an error if the start has
// become stale. Otherwise, the caller must create and start the container with the returned
// context, and call release before the postStart hook. release can be called more than once.
//
// That context is never canceled. Canceling a start makes containerd kill runc, which can leave the
// container's cgroup frozen, so that the pod cannot be deleted.
func (m *kubeGenericRuntimeManager) commitStart(ctx context.Context, pod *v1.Pod, spec *startSpec, config *runtimeapi.ContainerConfig) (_ context.Context, release func(), err error) {
	op := spec.operation
	if op == nil {
		return ctx, func() {}, nil
	}
	if spec.ephemeralContainer == nil && podcontainers.Find(pod.Spec.Containers, spec.container.Name) != nil {
		config.Annotations[containerGenerationAnnotation] = strconv.FormatInt(op.Value.Generation, 10)
		config.Annotations[containerVolumesAnnotation] = strings.Join(kubecontainer.VolumesOf(spec.container), ",")
		if spec.container.TTY {
			config.Annotations[containerTTYAnnotation] = "true"
		}
	}
	logger := kubecontainer.OperationLogger(ctx)
	// A start can hang in the runtime, so added containers leave one slot for the original ones.
	releaseAdded := func() {}
	if op.Value.Generation != 0 {
		releaseAdded, err = m.startSlots.Acquire(ctx, string(pod.UID)+"/added", maxConcurrentStarts-1, func() {
			logger.V(4).Info("Waiting for a start slot for added containers", "limit", maxConcurrentStarts-1)
		})
		if err != nil {
			return nil, nil, err
		}
	}
	releaseAny, err := m.startSlots.Acquire(ctx, string(pod.UID), maxConcurrentStarts, func() {
		logger.V(4).Info("Waiting for a start slot", "limit", maxConcurrentStarts)
	})
	if err != nil {
		releaseAdded()
		return nil, nil, err
	}
	release = func() { releaseAny(); releaseAdded() }
	if !op.Commit() {
		release()
		return nil, nil, context.Cause(ctx)
	}
	logger.V(4).Info("Acquired a start slot, creating the container in the runtime")
	return context.WithoutCancel(ctx), release, nil
}

// killAfterPostStart stops a container whose postStart hook has failed or was canceled.
func (m *kubeGenericRuntimeManager) killAfterPostStart(ctx context.Context, pod *v1.Pod, spec *startSpec, id kubecontainer.ContainerID) error {
	name := spec.container.Name
	message := "FailedPostStartHook"
	switch cause := context.Cause(ctx); {
	case errors.Is(cause, kubecontainer.ErrPodStopping):
		// The sync kills the container, in the right order and with the right grace period.
		return nil
	case errors.Is(cause, errContainerRemoved):
		message = "Container " + name + " was removed from the pod"
	}
	if spec.operation != nil {
		ctx = spec.operation.CleanupContext()
	}
	return m.killContainer(ctx, pod, id, name, message, reasonFailedPostStartHook, nil, nil)
}
