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

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"dynamic-containers/client/internal/transport"
)

// terminate stops a canceled command. It discards the status only after it has read the exit code.
func (r *run) terminate(ctx context.Context, s *stream) (*ExitStatus, error) {
	name := r.container.Name
	err := fmt.Errorf("container %s was stopped: %w", name, context.Cause(ctx))
	if !r.remove(ctx, false) {
		return nil, err
	}
	var exit *ExitStatus
	if pod := r.awaitTermination(ctx); pod != nil {
		exit = exitStatusOf(pod, name)
		s.noteExit()
		err = errors.Join(err, s.wait(r.cmd.WaitDelay))
	}
	if !r.cmd.Retain {
		r.remove(ctx, true)
	}
	return exit, err
}

// cleanUp removes the container. If the container may be running, cleanUp waits until it has
// terminated, so that it cannot affect the caller's next command.
func (r *run) cleanUp(ctx context.Context, mayBeRunning bool) {
	if r.cmd.Keep {
		return
	}
	if r.remove(ctx, !r.cmd.Retain) && mayBeRunning {
		r.awaitTermination(ctx)
	}
}

// remove removes the container, even if the context is canceled. It retries in case the API server
// is restarting, and returns true if r.pod no longer has the container.
func (r *run) remove(ctx context.Context, discard bool) (removed bool) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), transport.RetryTimeout)
	defer cancel()
	err := Retry(ctx, func(ctx context.Context) error {
		pod, err := r.removeOnce(ctx, discard)
		if err == nil {
			r.pod, removed = pod, true
			return nil
		}
		// The response can have been lost, or the addition can have failed for the same reason.
		current, getErr := r.client.get(ctx, r.pod)
		switch {
		case apierrors.IsNotFound(getErr):
			return nil
		case getErr != nil:
			return err
		case current.DeletionTimestamp != nil || isTerminal(current):
			return nil
		case FindContainer(current.Spec.Containers, r.container.Name) == nil:
			r.pod, removed = current, true
			return nil
		}
		return err
	})
	if err != nil {
		r.warn(&RemovalError{Container: r.container.Name, Err: err})
	}
	return removed
}

func (r *run) removeOnce(ctx context.Context, discard bool) (*v1.Pod, error) {
	if discard {
		// A policy that only forbids discarding must not leave the container in the pod.
		if pod, err := r.client.Discard(ctx, r.pod, r.container.Name); !IsRejected(err) {
			return pod, err
		}
	}
	return r.client.Remove(ctx, r.pod, r.container.Name)
}

// awaitTermination returns the pod after the removed container has terminated, or else nil.
func (r *run) awaitTermination(ctx context.Context) *v1.Pod {
	name := r.container.Name
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), seconds(r.pod.Spec.TerminationGracePeriodSeconds)+transport.RetryTimeout)
	defer cancel()
	if r.cmd.Trace.Terminating != nil {
		r.cmd.Trace.Terminating(name)
	}
	pod, err := r.client.Wait(ctx, r.pod, name, Removed)
	if err == nil {
		return pod
	}
	if !apierrors.IsNotFound(err) {
		r.warn(fmt.Errorf("container %s may still be running: %w", name, err))
	}
	return nil
}
