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
	"fmt"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"dynamic-containers/client/internal/transport"
)

// stop stops a canceled command. It retains the status, which has the exit code.
func (a *attempt) stop(ctx context.Context, s *stream, seen *observation) {
	seen.hasTerminated = seen.status != nil
	seen.isStopped, seen.status, seen.streamErr = true, nil, nil
	if !a.remove(ctx, false) {
		a.state = stateUnremovable
		return
	}
	a.state = stateStopped
	a.traceTerminating()
	if !a.awaitTermination(ctx) {
		return
	}
	seen.status = exitStatusOf(a.pod, a.container.Name)
	seen.hasTerminated = true
	s.drain(a.cmd.WaitDelay, seen)
}

// cleanUp gives the container its ending. If the container may be running, cleanUp waits until it
// has terminated, so that it cannot affect the caller's next command.
func (a *attempt) cleanUp(ctx context.Context, result result) {
	ending := a.plan.ending
	if a.plan.next[result.obstacle] != nil {
		// The container has run nothing, and the next attempt needs its name.
		ending = discardContainer
	}
	switch {
	case a.state == stateStopped && ending == discardContainer:
		a.remove(ctx, true)
	case a.state == stateAdded && ending != keepContainer:
		mayBeRunning := result.exit == nil || canRestart(a.container)
		if !a.remove(ctx, ending == discardContainer) || !mayBeRunning {
			return
		}
		// After an obstacle, the wait is part of the start, and the caller's stderr must not show it.
		if result.obstacle == "" {
			a.traceTerminating()
		}
		a.awaitTermination(ctx)
	}
}

func (a *attempt) traceTerminating() {
	if a.cmd.Trace.Terminating != nil {
		a.cmd.Trace.Terminating(a.container.Name)
	}
}

// remove removes the container, even if the context is canceled. It retries in case the API server
// is restarting, and returns true if a.pod no longer has the container.
func (a *attempt) remove(ctx context.Context, discard bool) (removed bool) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), transport.RetryTimeout)
	defer cancel()
	err := Retry(ctx, func(ctx context.Context) error {
		if isOwn, err := a.ownsName(ctx); !isOwn {
			return err
		}
		pod, err := a.removeOnce(ctx, discard)
		if err == nil {
			a.pod, removed = pod, true
			return nil
		}
		// The response can have been lost, or the addition can have failed for the same reason.
		current, getErr := a.client.get(ctx, a.pod)
		switch {
		case apierrors.IsNotFound(getErr):
			return nil
		case getErr != nil:
			return err
		case current.DeletionTimestamp != nil || isTerminal(current):
			return nil
		case FindContainer(current.Spec.Containers, a.container.Name) == nil:
			a.pod, removed = current, true
			return nil
		}
		return err
	})
	if err != nil {
		a.warn(&RemovalError{Container: a.container.Name, Err: err})
	}
	return removed
}

// ownsName returns false if the container is gone, so that its name can belong to another one.
func (a *attempt) ownsName(ctx context.Context) (bool, error) {
	if a.containerID == "" {
		return true, nil
	}
	pod, err := a.client.get(ctx, a.pod)
	if apierrors.IsNotFound(err) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	status := FindStatus(pod, a.container.Name)
	return status != nil && status.ContainerID == a.containerID, nil
}

func (a *attempt) removeOnce(ctx context.Context, discard bool) (*v1.Pod, error) {
	if discard {
		// A policy that only forbids discarding must not leave the container in the pod.
		if pod, err := a.client.Discard(ctx, a.pod, a.container.Name); !IsRejected(err) {
			return pod, err
		}
	}
	return a.client.Remove(ctx, a.pod, a.container.Name)
}

// awaitTermination returns true if a.pod shows that the removed container has terminated.
func (a *attempt) awaitTermination(ctx context.Context) bool {
	name := a.container.Name
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), seconds(a.pod.Spec.TerminationGracePeriodSeconds)+transport.RetryTimeout)
	defer cancel()
	pod, err := a.client.Wait(ctx, a.pod, name, Removed)
	if err == nil || isTerminal(pod) {
		a.pod = pod
		return true
	}
	if !apierrors.IsNotFound(err) {
		a.warn(fmt.Errorf("container %s may still be running: %w", name, err))
	}
	return false
}
