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

package dynamiccontainers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/cli-runtime/pkg/printers"
	"k8s.io/client-go/tools/cache"
	watchtools "k8s.io/client-go/tools/watch"
	"k8s.io/klog/v2"
)

// Wait watches the pod until the named container reaches the milestone, and returns the last
// observed version of the pod. The watch starts from the given pod. Pass the pod that the update
// returned, because an older version might not have the container. If the caller may get the pod
// but not watch it, Wait polls once per second.
//
// Wait returns a *Failure if the container fails to reach the milestone, and a NotFound error if
// the pod is deleted. If the context is done first, the error wraps the context's cause and
// explains why the container is waiting. A CreateContainerConfigError counts as a failure only if
// it lasts for ConfigErrorGrace, because a new Secret or ConfigMap can reach the node late.
func (c Client) Wait(ctx context.Context, pod *v1.Pod, name string, milestone Milestone) (*v1.Pod, error) {
	pod, err := c.watchUntil(ctx, pod, name, milestone)
	if !IsTolerated(err) {
		return pod, err
	}
	graceCtx, cancel := context.WithTimeoutCause(ctx, ConfigErrorGrace, errConfigErrorLasts)
	defer cancel()
	pod, err = c.watchUntil(graceCtx, pod, name, func(pod *v1.Pod, name string) (bool, error) {
		return !IsTolerated(startFailure(pod, name, FindStatus(pod, name))), nil
	})
	if err != nil && !errors.Is(err, errConfigErrorLasts) {
		return pod, err
	}
	return c.watchUntil(ctx, pod, name, milestone)
}

var errConfigErrorLasts = errors.New("the configuration error has not resolved")

// watchTimeout limits each watch, because a proxy can keep one open without forwarding its events.
// It is shorter than the time for which the kubelet lets a temporary container wait for its client.
const watchTimeout = 15 * time.Second

// watchUntil is Wait without the tolerance for a CreateContainerConfigError.
func (c Client) watchUntil(ctx context.Context, pod *v1.Pod, name string, milestone Milestone) (*v1.Pod, error) {
	// This function handles or returns every error, which the retrying watcher would also log.
	logger, silent := klog.FromContext(ctx), klog.NewContext(ctx, klog.Logger{})
	watcher := &cache.ListWatch{WatchFuncWithContext: func(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
		options.FieldSelector = fields.OneTermEqualSelector(metav1.ObjectNameField, pod.Name).String()
		return c.Pods.Pods(pod.Namespace).Watch(klog.NewContext(ctx, logger), options)
	}}
	for {
		if reached, err := checkMilestone(pod, name, milestone); reached || err != nil {
			return pod, err
		}
		watchCtx, cancel := context.WithTimeout(silent, watchTimeout)
		_, err := watchtools.Until(watchCtx, pod.ResourceVersion, watcher, func(event watch.Event) (bool, error) {
			switch event.Type {
			case watch.Error:
				return false, apierrors.FromObject(event.Object)
			case watch.Deleted:
				return false, apierrors.NewNotFound(v1.Resource("pods"), pod.Name)
			}
			pod = event.Object.(*v1.Pod)
			return checkMilestone(pod, name, milestone)
		})
		hasTimedOut := watchCtx.Err() != nil && ctx.Err() == nil
		cancel()
		if isTransientRejection(err) {
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
		}
		isExpired := apierrors.IsResourceExpired(err) || apierrors.IsGone(err)
		isCut := hasTimedOut && (wait.Interrupted(err) || errors.Is(err, watchtools.ErrWatchClosed))
		if isCut || isExpired || isTransientRejection(err) {
			// The watch may have missed an update, so get the current pod.
			err = Retry(ctx, func(ctx context.Context) error {
				current, err := c.get(ctx, pod)
				if err == nil {
					pod = current
				}
				return err
			})
			if err == nil {
				continue
			}
		}
		if ctx.Err() != nil && err != nil {
			err = fmt.Errorf("%w while waiting for container %q", context.Cause(ctx), name)
			if explanation := Explain(pod, name); explanation != "" {
				err = fmt.Errorf("%w: %s%s", err, explanation, pullHint(pod, name))
			}
		}
		return pod, err
	}
}

// checkMilestone evaluates the milestone, and returns a Failure if the pod has terminated without
// reaching it.
func checkMilestone(pod *v1.Pod, name string, milestone Milestone) (bool, error) {
	reached, err := milestone(pod, name)
	if !reached && err == nil && isTerminal(pod) {
		err = &Failure{Container: name, Explanation: fmt.Sprintf("the pod is in the terminal phase %s%s", pod.Status.Phase, phaseCause(pod))}
	}
	return reached, err
}

// Milestone returns true if the named regular container has reached a point in its lifecycle. It
// returns a *Failure if the container is not expected to reach that point without intervention.
type Milestone func(pod *v1.Pod, name string) (bool, error)

// Failure is the error for a container that fails to reach a milestone.
type Failure struct {
	Container string
	// Explanation is a human-readable cause, such as "ErrImagePull: manifest unknown".
	Explanation string
	// Retryable is true if the kubelet keeps retrying, as it does after a failed image pull.
	Retryable bool
	// reason is the reason in the pod's status, if that alone identifies the failure.
	reason string
}

func (f *Failure) Error() string {
	return fmt.Sprintf("container %q failed: %s", f.Container, f.Explanation)
}

// Started is the milestone for a container that is running or has run.
func Started(pod *v1.Pod, name string) (bool, error) {
	status := FindStatus(pod, name)
	if hasStarted(status) {
		return true, nil
	}
	return false, startFailure(pod, name, status)
}

// Ready is the milestone for a container that is ready. It returns a Failure if the container is
// not ready and has exited at least once.
func Ready(pod *v1.Pod, name string) (bool, error) {
	status := FindStatus(pod, name)
	if status != nil && status.Ready {
		return true, nil
	}
	if status != nil && hasRun(status) {
		exit := LastExit(status)
		return false, &Failure{Container: name, Explanation: fmt.Sprintf("exit code %d (%s) before it was ready", exit.ExitCode, exit.Reason)}
	}
	return false, startFailure(pod, name, status)
}

// Removed is the milestone for a container that was removed from the spec and is no longer running.
// It returns a Failure if an Infeasible update blocks the removal.
//
// See KEP-5972, "Container Termination".
func Removed(pod *v1.Pod, name string) (bool, error) {
	if FindContainer(pod.Spec.Containers, name) != nil {
		return false, nil
	}
	status := FindStatus(pod, name)
	switch {
	case status == nil || isUnallocated(status):
		// The kubelet might have started the container after the last status update, so wait until the
		// kubelet has observed the removal.
		return pod.Status.ObservedGeneration >= pod.Generation, nil
	case status.State.Terminated != nil && status.Resources == nil:
		return true, nil
	}
	// If an exited container's status still reports resources, the container is still allocated and
	// the kubelet could restart it. An Infeasible update blocks a removal that the kubelet has not
	// allocated yet. If PodResizeInProgress is set, the kubelet might have allocated the removal
	// already, so keep waiting.
	updateInProgress := slices.ContainsFunc(pod.Status.Conditions, func(c v1.PodCondition) bool { return c.Type == v1.PodResizeInProgress })
	if pending := PendingUpdate(pod); pending != nil && pending.Reason == v1.PodReasonInfeasible && !updateInProgress {
		return false, &Failure{Container: name, Explanation: "the kubelet cannot remove the container until an Infeasible update is reverted: " + printers.EscapeTerminal(pending.Message)}
	}
	return false, nil
}

// LastExit returns the most recent terminated state of the container, or nil if there is none. A
// container that the runtime failed to start also has a terminated state.
func LastExit(status *v1.ContainerStatus) *v1.ContainerStateTerminated {
	if status.State.Terminated != nil {
		return status.State.Terminated
	}
	return status.LastTerminationState.Terminated
}

// reasonStartError is the reason of a terminated container that the runtime has failed to start.
const reasonStartError = "StartError"

// hasRun returns true if the container has started and then exited at least once. A terminated
// state alone does not prove that, because the kubelet also reports one if the runtime fails to
// start the container.
func hasRun(status *v1.ContainerStatus) bool {
	exit := LastExit(status)
	if exit == nil || exit.Reason == reasonStartError {
		return false
	}
	// StartedAt is the Unix epoch if the container never started, and unset if the kubelet can no
	// longer find the runtime container. In Kubernetes 1.38, it is unset in both cases.
	return exit.StartedAt.IsZero() || exit.StartedAt.Unix() > 0
}

// startFailureReasons are the waiting reasons that mean that a container failed to start. The
// kubelet retries, but these failures usually require intervention.
var startFailureReasons = []string{
	"ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName", "ImageInspectError", "RegistryUnavailable", "SignatureValidationFailed",
	reasonConfigError, "PreCreateHookError", "CreateContainerError", "PreStartHookError", "PostStartHookError", "RunContainerError",
}

// startFailure returns a Failure if a container that has not run yet is not expected to start
// without intervention.
func startFailure(pod *v1.Pod, name string, status *v1.ContainerStatus) error {
	pending := PendingUpdate(pod)
	isInfeasible := pending != nil && pending.Reason == v1.PodReasonInfeasible
	switch {
	case FindContainer(pod.Spec.Containers, name) == nil:
		return &Failure{Container: name, Explanation: "the container is no longer in the pod spec"}
	case pod.DeletionTimestamp != nil && (status == nil || status.State.Running == nil):
		return &Failure{Container: name, Explanation: "the pod is being deleted"}
	case status == nil:
		return nil
	case LastExit(status) != nil:
		// The container has not run, so the runtime failed to start it.
		failure := &Failure{Container: name, Explanation: Explain(pod, name)}
		if LastExit(status).Reason == reasonStartError {
			failure.reason = reasonStartError
		}
		return failure
	case status.State.Waiting == nil:
		return nil
	case isUnallocated(status) && isInfeasible:
		return &Failure{Container: name, Explanation: Explain(pod, name), reason: v1.PodReasonInfeasible}
	case slices.Contains(startFailureReasons, status.State.Waiting.Reason):
		return &Failure{Container: name, Explanation: Explain(pod, name), Retryable: true, reason: status.State.Waiting.Reason}
	}
	return nil
}
