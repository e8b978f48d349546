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

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	runtimeutil "k8s.io/kubernetes/pkg/kubelet/kuberuntime/util"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
)

// Every start, stop and deletion of a single container runs as an operation of the pod worker. The
// sync of a dynamic pod does not wait for its operations. The sync of any other pod waits for each
// operation, until the pod's first addition or removal interrupts the wait.

// errInterrupted means that the pod became dynamic during the sync. The sync runs no further
// operations, because another sync is already queued.
var errInterrupted = errors.New("the sync was interrupted")

// runOperation calls run as an operation of the pod worker. In a dynamic pod, it returns nil
// immediately. Otherwise, it returns errInterrupted, or else the error of run after it has added
// the operation's result to syncResult.
func runOperation(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, operation *kubecontainer.ContainerOperation, syncResult *kubecontainer.PodSyncResult, run func(context.Context, *kubecontainer.Operation) error) error {
	ops := podStatus.Operations
	if ops == nil {
		syncResult.AddSyncResult(operation.Result)
		return run(ctx, nil)
	}
	operation.Temporary = isTemporaryOperation(pod, podStatus, operation)
	ctx = kubecontainer.WithOperationLogger(ctx, ops, pod, operation.Name)
	if !podStatus.Dynamic && ops.IsDetached() && !isFirstInNewSandbox(pod, podStatus, operation) {
		kubecontainer.OperationLogger(ctx).V(4).Info("Leaving container action to the next sync because the pod has become dynamic", "action", operation.Action)
		return errInterrupted
	}
	previous := previousFailure(podStatus, operation)
	var err error
	op := ops.Run(ctx, operation.Name, operation, func(ctx context.Context, op *kubecontainer.Operation) {
		logOperationBegin(ctx, operation)
		err = run(ctx, op)
		logOperationEnd(ctx, operation, previous)
		alignEndOfRetry(ctx, operation, previous)
	})
	if podStatus.Dynamic {
		return nil
	}
	if !ops.Wait(op) {
		kubecontainer.OperationLogger(ctx).V(4).Info("Continuing container operation in the background because the pod has become dynamic", "action", operation.Action)
		return errInterrupted
	}
	syncResult.AddSyncResult(operation.Result)
	return err
}

// isFirstInNewSandbox returns true for the start of the first init container, in a sync that has
// created the sandbox. That start cannot be left to the next sync, because this one has deleted the
// earlier attempts, and only its podStatus still has their restart count.
func isFirstInNewSandbox(pod *v1.Pod, podStatus *kubecontainer.PodStatus, operation *kubecontainer.ContainerOperation) bool {
	isNewSandbox, _, _, _ := runtimeutil.PodSandboxChanged(pod, podStatus)
	return isNewSandbox && podcontainers.Find(pod.Spec.InitContainers, operation.Name) != nil
}

func newOperation(action kubecontainer.SyncAction, name string, id kubecontainer.ContainerID) *kubecontainer.ContainerOperation {
	return &kubecontainer.ContainerOperation{Action: action, Name: name, ContainerID: id, Result: kubecontainer.NewSyncResult(action, name)}
}

func newDeleteOperation(name string, ids []kubecontainer.ContainerID) *kubecontainer.ContainerOperation {
	return newOperation(kubecontainer.RemoveContainer, name, ids[0])
}

func newStartOperation(pod *v1.Pod, podStatus *kubecontainer.PodStatus, spec *startSpec) *kubecontainer.ContainerOperation {
	c := spec.container
	start := newOperation(kubecontainer.StartContainer, c.Name, kubecontainer.ContainerID{})
	start.Container = c
	start.Generation = podStatus.AddedContainers[c.Name]
	if len(podStatus.SandboxStatuses) > 0 {
		start.SandboxID = podStatus.SandboxStatuses[0].Id
	}
	if previous := podStatus.FindContainerStatusByName(c.Name); previous != nil {
		start.ContainerID = previous.ID
	}
	if spec.ephemeralContainer == nil {
		start.Resources = effectiveResources(pod, c)
	}
	return start
}

// isAddedStart returns true if the operation starts an added container.
func isAddedStart(operation *kubecontainer.ContainerOperation) bool {
	return operation.Action == kubecontainer.StartContainer && operation.Generation != 0
}

// runStop stops a container through runOperation.
func (m *kubeGenericRuntimeManager) runStop(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, id kubecontainer.ContainerID, info containerToKillInfo, syncResult *kubecontainer.PodSyncResult) error {
	stop := newOperation(kubecontainer.KillContainer, info.name, id)
	if info.reason != reasonRemoved {
		stop.Container = info.container
		stop.Generation = podStatus.AddedContainers[info.name]
	}
	return runOperation(ctx, pod, podStatus, stop, syncResult, func(ctx context.Context, _ *kubecontainer.Operation) error {
		logger := klog.FromContext(ctx)
		if info.restart {
			m.checkpointRestart(logger, pod, podStatus, info.name, id)
		}
		err := m.killContainer(ctx, pod, id, info.name, info.message, info.reason, nil, nil)
		if err != nil {
			stop.Result.Fail(kubecontainer.ErrKillContainer, err.Error())
			if info.reason == reasonRemoved && m.remainingGracePeriod(logger, pod, info.name, id, 1) == 0 {
				metrics.OverdueContainerRemovals.Inc()
			}
		}
		return err
	})
}

// runDeletions deletes runtime containers and their logs through runOperation.
func (m *kubeGenericRuntimeManager) runDeletions(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, containers map[string][]kubecontainer.ContainerID) {
	for name, ids := range containers {
		deletion := newDeleteOperation(name, ids)
		// Only dynamic pods have containers to delete, so there is no result.
		_ = runOperation(ctx, pod, podStatus, deletion, nil, func(ctx context.Context, _ *kubecontainer.Operation) error {
			for _, id := range ids {
				if err := m.removeContainer(ctx, id.ID, false); err != nil {
					deletion.Result.Fail(kubecontainer.ErrRemoveContainer, err.Error())
				}
			}
			return nil
		})
	}
}
