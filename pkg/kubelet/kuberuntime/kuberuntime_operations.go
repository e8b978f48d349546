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
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/util/flowcontrol"
	"k8s.io/component-helpers/podcontainers"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	crierrors "k8s.io/cri-api/pkg/errors"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/images"
	runtimeutil "k8s.io/kubernetes/pkg/kubelet/kuberuntime/util"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
	"k8s.io/kubernetes/pkg/kubelet/operations"
	"k8s.io/utils/ptr"
)

// Every start, stop and deletion of a single container runs as an operation of the pod worker. The
// sync of a dynamic pod does not wait for its operations. The sync of any other pod waits for each
// operation, until the pod's first addition or removal interrupts the wait.
//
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

const (
	// containerGenerationAnnotation holds the generation of a regular container. See
	// kubecontainer.NextContainerGenerations.
	containerGenerationAnnotation = "io.kubernetes.container.generation"
	// containerTTYAnnotation is set if a regular container has a terminal. The kubelet needs it to
	// attach to a removed container.
	containerTTYAnnotation = "io.kubernetes.container.tty"
	// containerVolumesAnnotation lists the volumes of a regular container, separated by commas. The
	// kubelet needs it to keep them mounted while a removed container terminates.
	containerVolumesAnnotation = "io.kubernetes.container.volumes"

	// maxConcurrentStarts limits the containers per pod that the runtime creates or starts at a time.
	maxConcurrentStarts = 10
)

var (
	// errInterrupted means that the pod became dynamic during the sync. The sync runs no further
	// operations, because another sync is already queued.
	errInterrupted = errors.New("the sync was interrupted")

	// These are the reasons for canceling a start.
	errContainerRemoved = errors.New("the container was removed from the pod")
	errImageUpdated     = errors.New("the image of the container was updated")
	errResourcesReduced = errors.New("the resources of the container were reduced")
	errNotAllocated     = errors.New("the resources of the container are no longer allocated")
)

// PreparePodSync implements kubecontainer.DynamicRuntime.
func (m *kubeGenericRuntimeManager) PreparePodSync(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, reported *v1.PodStatus) kubecontainer.SyncPlan {
	logger := klog.FromContext(ctx)
	cancelStaleStarts(logger, pod, podStatus)
	m.shortenStopsOfRemovedContainers(logger, pod, podStatus)
	podStatus.PendingRestarts = m.pendingRestarts(logger, pod, podStatus, reported)
	m.updateHeldResources(logger, pod, podStatus, reported)
	m.updateActuatedVolumes(logger, pod)
	// The pod cgroup must grow before fitToAllocation lets any container grow.
	cgroupErr := m.syncPodCgroup(ctx, pod, podStatus, reported)
	fitted, waits := m.fitToAllocation(logger, pod, podStatus)
	podStatus.ResourceWaits = waits
	return kubecontainer.SyncPlan{PodToActuate: fitted, PodCgroupError: cgroupErr}
}

// cancelStaleStarts cancels the starts that no longer match the allocation.
func cancelStaleStarts(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus) {
	for _, op := range podStatus.Operations.InProgress() {
		if op.Value.Action != kubecontainer.StartContainer {
			continue
		}
		options, reason := checkStartIsCurrent(pod, podStatus, op.Value)
		if reason == nil {
			continue
		}
		op.Cancel(reason, options...)
		logger.V(4).Info("Requested cancellation of a stale container start", "pod", klog.KObj(pod), "containerName", op.Value.Name, "reason", reason, "committed", !op.WillNotCommit())
	}
}

// checkStartIsCurrent returns a nil reason if the start matches the allocation. Otherwise, it
// returns how and why to cancel the start.
func checkStartIsCurrent(pod *v1.Pod, podStatus *kubecontainer.PodStatus, start *kubecontainer.ContainerOperation) (_ []operations.CancelOption, reason error) {
	allocated := kubecontainer.GetContainerSpec(pod, start.Name)
	if allocated == nil && isStartingImage(pod, podStatus, start.Container.Image) {
		// Let the pull continue, because the other start may share it.
		return []operations.CancelOption{operations.AfterPreparation}, errContainerRemoved
	}
	if start.Generation != podStatus.AddedContainers[start.Name] || !kubecontainer.IsSameContainer(start.Container, allocated) {
		// The container was removed, or replaced by another one with the same name.
		return nil, errContainerRemoved
	}
	if start.Container.Image != allocated.Image {
		// A container that already exists stays in the pod, so it must get its postStart hook. A later
		// sync restarts it.
		return []operations.CancelOption{operations.UnlessCommitted}, errImageUpdated
	}
	if start.Resources != nil && exceedsAllocation(start, pod, allocated) {
		// The next start needs the same image. If the container already exists, a later sync resizes it.
		return []operations.CancelOption{operations.AfterPreparation, operations.UnlessCommitted}, errResourcesReduced
	}
	return nil, nil
}

// exceedsAllocation returns true if the start gives its container more of any resource than the
// allocated spec does.
func exceedsAllocation(start *kubecontainer.ContainerOperation, pod *v1.Pod, allocated *v1.Container) bool {
	return valuesOf(start.Resources).exceeds(valuesOf(effectiveResources(pod, allocated)))
}

// isStartingImage returns true if a regular container with the image has an operation in progress.
func isStartingImage(pod *v1.Pod, podStatus *kubecontainer.PodStatus, image string) bool {
	return slices.ContainsFunc(pod.Spec.Containers, func(c v1.Container) bool { return c.Image == image && podStatus.HasOperation(c.Name) })
}

// CancelStarts implements kubecontainer.DynamicRuntime.
func (m *kubeGenericRuntimeManager) CancelStarts(ctx context.Context, podStatus *kubecontainer.PodStatus) kubecontainer.Pod {
	runningPod := kubecontainer.ConvertPodStatusToRunningPod(m.runtimeName, podStatus)
	starts := slices.DeleteFunc(podStatus.Operations.InProgress(), func(op *kubecontainer.Operation) bool {
		return op.Value.Action != kubecontainer.StartContainer
	})
	if len(starts) == 0 {
		return runningPod
	}
	logger := klog.FromContext(ctx)
	podRef := klog.KRef(podStatus.Namespace, podStatus.Name)
	logger.V(4).Info("Canceling container starts and waiting for those that have committed", "pod", podRef, "operationCount", len(starts), "reason", kubecontainer.ErrPodStopping)
	for _, op := range starts {
		op.Cancel(kubecontainer.ErrPodStopping)
	}
	// A start holds a slot from its commitment until the container is running.
	m.startSlots.Drain(string(podStatus.ID), maxConcurrentStarts)
	current, err := m.GetPod(ctx, podStatus.ID)
	if err != nil {
		logger.Error(err, "Failed to list recently started containers, stopping them with the sandbox", "pod", podRef)
		return runningPod
	}
	runningPod.Containers = slices.DeleteFunc(current.Containers, func(c *kubecontainer.Container) bool {
		return c.State != kubecontainer.ContainerStateRunning
	})
	return runningPod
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
		if !reinitializes && (isSidecar || isCommand(pod, podStatus, running.Name)) {
			continue
		}
		c := kubecontainer.GetContainerSpec(pod, running.Name)
		if c != nil && ptr.Deref(c.RestartPolicy, v1.ContainerRestartPolicy(pod.Spec.RestartPolicy)) != v1.ContainerRestartPolicyNever {
			m.checkpointRestart(klog.FromContext(ctx), pod, podStatus, running.Name, running.ID)
		}
	}
	return runningPod
}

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

func logOperationBegin(ctx context.Context, operation *kubecontainer.ContainerOperation) {
	logger := kubecontainer.OperationLogger(ctx)
	switch operation.Action {
	case kubecontainer.StartContainer:
		logger.V(3).Info("Starting container", "image", operation.Container.Image, "containerGeneration", operation.Generation)
	case kubecontainer.KillContainer:
		logger.V(3).Info("Stopping container", "containerID", operation.ContainerID.String(), "removed", operation.Container == nil)
	case kubecontainer.RemoveContainer:
		logger.V(3).Info("Deleting removed container and its logs", "containerID", operation.ContainerID.String())
	}
}

// logOperationEnd logs the result of an operation. previous is the error of the attempt that the
// operation retries, or nil.
func logOperationEnd(ctx context.Context, operation *kubecontainer.ContainerOperation, previous error) {
	logger := kubecontainer.OperationLogger(ctx)
	switch {
	case operations.IsCanceled(ctx):
		logger.V(4).Info("Container operation was canceled", "action", operation.Action, "reason", context.Cause(ctx))
	case operation.Result.Error == nil:
		logger.V(4).Info("Container operation succeeded", "action", operation.Action)
	case isRepeatedFailure(operation, previous):
		// A pod can have hundreds of added containers that cannot start.
		logger.V(4).Info("Container operation failed again", "action", operation.Action, "err", operation.Result.Error)
	default:
		logger.Error(operation.Result.Error, "Container operation failed", "action", operation.Action, "containerMessage", operation.Result.Message)
	}
}

// isRepeatedFailure returns true if the start of an added container has failed for the same reason
// as the previous attempt. The messages can still differ, for example in a container ID.
func isRepeatedFailure(operation *kubecontainer.ContainerOperation, previous error) bool {
	current := operation.Result.Error
	if current == nil || !isAddedStart(operation) {
		return false
	}
	// A pull that keeps failing alternates with its backoff.
	if isPullError(previous) && isPullError(current) {
		return true
	}
	return errors.Is(current, previous)
}

func isPullError(err error) bool {
	pullErrors := []error{images.ErrImagePull, images.ErrImagePullBackOff, crierrors.ErrRegistryUnavailable, crierrors.ErrSignatureValidationFailed}
	return slices.ContainsFunc(pullErrors, func(target error) bool { return errors.Is(err, target) })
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

// runStart starts a container through runOperation. start must store any failure in its argument.
func (m *kubeGenericRuntimeManager) runStart(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, spec *startSpec, backOff *flowcontrol.Backoff, syncResult *kubecontainer.PodSyncResult, start func(context.Context, *kubecontainer.SyncResult) error) error {
	operation := newStartOperation(pod, podStatus, spec)
	operation.RetryDelay = nextRetryDelay(podStatus, operation)
	isNew := isNewContainer(pod, podStatus, spec)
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
func isNewContainer(pod *v1.Pod, podStatus *kubecontainer.PodStatus, spec *startSpec) bool {
	name := spec.container.Name
	generation := podStatus.AddedContainers[name]
	isOriginal := generation == 0 && spec.ephemeralContainer == nil
	if !podStatus.Dynamic || isOriginal {
		return false
	}
	if podStatus.FindContainerStatusByName(name) != nil {
		return false
	}
	// If the name is reused, the API status may still show the removed container.
	if last := podStatus.Operations.Get(name); last != nil && last.Value.Generation != generation {
		return true
	}
	// The runtime may no longer have an earlier attempt, for example after a node reboot.
	reported := podcontainers.FindStatus(pod, name)
	if reported == nil {
		return true
	}
	return reported.ContainerID == "" && reported.RestartCount == 0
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

// confirmAllocation cancels a start whose resources are no longer allocated, and returns an error
// in that case. The sync that would cancel the start may not have run yet.
//
// Admission charges a pod the larger of its allocated and held resources. Call confirmAllocation
// after commitStart and setActuatedContainerResources, when the container holds its resources, so
// that a concurrent update cannot release them to another pod.
func (m *kubeGenericRuntimeManager) confirmAllocation(ctx context.Context, pod *v1.Pod, op *kubecontainer.Operation) error {
	if op == nil || op.Value.Resources == nil || !m.runtimeHelper.IsDynamicPod(pod.UID) {
		return nil
	}
	pod = m.runtimeHelper.GetAllocatedPod(pod)
	if c := kubecontainer.GetContainerSpec(pod, op.Value.Name); c != nil && !exceedsAllocation(op.Value, pod, c) {
		return nil
	}
	op.Cancel(errNotAllocated)
	return context.Cause(ctx)
}

// containerGeneration returns the generation that commitStart stored, or nil.
func containerGeneration(annotations map[string]string) *int64 {
	generation, err := strconv.ParseInt(annotations[containerGenerationAnnotation], 10, 64)
	if err != nil {
		return nil
	}
	return &generation
}

// containerVolumes returns the volumes that commitStart stored, or nil.
func containerVolumes(annotations map[string]string) []string {
	volumes, ok := annotations[containerVolumesAnnotation]
	if !ok {
		return nil
	}
	return strings.Split(volumes, ",")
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

// getPodImageVolumes pulls the image volumes of all containers. It does nothing in a dynamic pod,
// where each start calls getContainerImageVolumes instead.
func (m *kubeGenericRuntimeManager) getPodImageVolumes(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, sandboxConfig *runtimeapi.PodSandboxConfig, pullSecrets []v1.Secret) (imageVolumePulls, error) {
	if podStatus.Dynamic {
		return nil, nil
	}
	ctx, release := podStatus.Operations.UntilDetached(ctx)
	defer release()
	return m.getImageVolumes(ctx, pod, sandboxConfig, pullSecrets)
}

// getContainerImageVolumes pulls the image volumes that the container mounts.
func (m *kubeGenericRuntimeManager) getContainerImageVolumes(ctx context.Context, pod *v1.Pod, container *v1.Container, sandboxConfig *runtimeapi.PodSandboxConfig, pullSecrets []v1.Secret) (imageVolumePulls, error) {
	mounted := *pod
	mounted.Spec.Volumes = slices.DeleteFunc(slices.Clone(pod.Spec.Volumes), func(volume v1.Volume) bool {
		return !slices.ContainsFunc(container.VolumeMounts, func(mount v1.VolumeMount) bool { return mount.Name == volume.Name })
	})
	return m.getImageVolumes(ctx, &mounted, sandboxConfig, pullSecrets)
}

// activeStatuses returns the statuses from the evented PLEG if their sandbox is ready. A dynamic
// pod needs ActiveContainerStatuses to tell whether it is initialized.
func activeStatuses(sandbox *runtimeapi.PodSandboxStatus, statuses []*kubecontainer.Status) []*kubecontainer.Status {
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) || sandbox.State != runtimeapi.PodSandboxState_SANDBOX_READY {
		return nil
	}
	return slices.Clone(statuses)
}
