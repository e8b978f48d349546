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
	"fmt"
	"slices"
	"time"

	apiequality "k8s.io/apimachinery/pkg/api/equality"
	crierrors "k8s.io/cri-api/pkg/errors"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/images"
)

const (
	// operationRetryDelay is the time until a failed operation is retried. It matches the pod worker's
	// backoff after a failed sync. The end of any operation triggers a sync, so without this delay,
	// two failing operations would retry each other in a loop.
	operationRetryDelay = 10 * time.Second
	// firstStartRetryDelay is the initial delay for the first start of an added container, whose
	// Secret or ConfigMap is often readable a moment later. It doubles up to operationRetryDelay.
	firstStartRetryDelay = time.Second
	// retryEndPeriod is how often failed retries end. See alignEndOfRetry.
	retryEndPeriod = time.Second
)

// isRetry returns true if next repeats last, because last did not have its effect. last is nil or
// no longer in progress.
func (s *scheduler) isRetry(last *kubecontainer.Operation, next *kubecontainer.ContainerOperation) bool {
	if last == nil || last.IsCanceled() || !isSameOperation(last.Value, next) {
		return false
	}
	// A stop or a deletion is only needed again if it had no effect, whatever the runtime reported.
	if next.Action != kubecontainer.StartContainer {
		return true
	}
	// After a successful start, the next one is a restart.
	if last.Value.Result.Error == nil {
		return false
	}
	// If the start has left an exited container, only the restart backoff applies, as in other pods.
	status := s.podStatus.FindContainerStatusByName(next.Name)
	leftExitedContainer := status != nil && status.ID != last.Value.ContainerID && status.State == kubecontainer.ContainerStateExited
	return !leftExitedContainer
}

// failureOf returns when to retry an operation that did not have its effect, and the result that
// each sync reports until then. That result makes the pod worker sync the pod again at retryAt.
func failureOf(op *kubecontainer.Operation) (_ *kubecontainer.SyncResult, retryAt time.Time) {
	failure := *op.Value.Result
	if failure.Error == nil {
		failure.Fail(fmt.Errorf("%sError", op.Value.Action), "the container runtime reported success, but the container is unchanged")
	} else {
		failure.Error = &kubecontainer.RepeatedError{Err: failure.Error}
	}
	retryAt, hasOwnBackoff := kubecontainer.MinBackoffExpiration(failure.Error)
	if !hasOwnBackoff {
		retryAt = op.EndedAt().Add(retryDelayOf(op.Value, op.EndedAt()))
	}
	failure.Error = kubecontainer.NewBackoffError(failure.Error, retryAt)
	return &failure, retryAt
}

// retryDelayOf returns the time from the end of a failed operation to its retry.
func retryDelayOf(failed *kubecontainer.ContainerOperation, endedAt time.Time) time.Duration {
	if isRetriedEarly(failed) {
		return failed.RetryDelay
	}
	// Each retry costs a sync of the whole pod, so added containers all retry at the next multiple of
	// the delay.
	if isAddedStart(failed) {
		return untilNextMultiple(endedAt, operationRetryDelay)
	}
	return operationRetryDelay
}

// isRetriedEarly returns true if a failed start is retried before operationRetryDelay. A pull is
// not retried early, because it has a backoff of its own.
func isRetriedEarly(failed *kubecontainer.ContainerOperation) bool {
	err := failed.Result.Error
	isNotCreated := errors.Is(err, ErrCreateContainerConfig) || errors.Is(err, ErrCreateContainer)
	return isNotCreated && failed.RetryDelay > 0 && failed.RetryDelay < operationRetryDelay
}

// alignEndOfRetry blocks an aligned retry that has failed as before, so that such retries also end
// together. The end of each would otherwise trigger a sync that has nothing new to report.
func alignEndOfRetry(ctx context.Context, operation *kubecontainer.ContainerOperation, previous error) {
	if !isRepeatedFailure(operation, previous) || isRetriedEarly(operation) {
		return
	}
	select {
	case <-ctx.Done():
	case <-time.After(untilNextMultiple(time.Now(), retryEndPeriod)):
	}
}

func untilNextMultiple(t time.Time, period time.Duration) time.Duration {
	return t.Truncate(period).Add(period).Sub(t)
}

// previousFailure returns the error of the attempt that next retries, or nil.
func previousFailure(podStatus *kubecontainer.PodStatus, next *kubecontainer.ContainerOperation) error {
	last := podStatus.Operations.Get(next.Name)
	if last == nil || last.IsCanceled() || !isSameOperation(last.Value, next) {
		return nil
	}
	return last.Value.Result.Error
}

// nextRetryDelay returns the RetryDelay of a start that is about to begin.
func nextRetryDelay(podStatus *kubecontainer.PodStatus, start *kubecontainer.ContainerOperation) time.Duration {
	if start.Generation == 0 || !start.ContainerID.IsEmpty() {
		return 0
	}
	last := podStatus.Operations.Get(start.Name)
	if last == nil || !isSameOperation(last.Value, start) {
		return firstStartRetryDelay
	}
	return min(2*last.Value.RetryDelay, operationRetryDelay)
}

// isSameOperation returns true if a and b do the same to the same container.
func isSameOperation(a, b *kubecontainer.ContainerOperation) bool {
	if a.Action != b.Action {
		return false
	}
	if a.Action != kubecontainer.StartContainer {
		return a.ContainerID == b.ContainerID
	}
	// The image and the resources are all that can change within a generation.
	isSameSpec := a.Generation == b.Generation && a.Container.Image == b.Container.Image && apiequality.Semantic.DeepEqual(a.Resources, b.Resources)
	return isSameSpec && a.SandboxID == b.SandboxID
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
