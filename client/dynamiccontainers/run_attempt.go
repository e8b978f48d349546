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
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
)

// attempt runs a command by one plan, in at most one container.
type attempt struct {
	// client has the volumes of this attempt.
	client Client
	cmd    *Command
	plan   *plan
	logger klog.Logger
	// container has the names of this attempt, but nothing that the plan adds.
	container *v1.Container

	// pod is the latest version that the addition or the cleanup has seen.
	pod   *v1.Pod
	state containerState
	// containerID is set if another container may have taken the name during an outage. The cleanup
	// then removes only the runtime container with this ID.
	containerID string
}

// containerState says what an attempt has done with its container.
type containerState int

const (
	stateNotAdded containerState = iota
	// stateAdded also covers an addition whose outcome is unknown.
	stateAdded
	// stateStopped means that the container is removed, and its status is retained.
	stateStopped
	// stateUnremovable means that a removal has failed, or that the pod is gone.
	stateUnremovable
)

// run makes the attempt, and cleans up after it.
func (a *attempt) run(ctx context.Context) result {
	result := a.execute(ctx)
	a.cleanUp(ctx, result)
	return result
}

// execute returns after the command has exited, or cannot continue.
func (a *attempt) execute(ctx context.Context) result {
	// 1. Define the container.
	container, blocked := a.define(a.plan)
	if container == nil {
		return blocked
	}
	seen := observation{container: container, holder: a.plan.holder}

	// 2. Add the container.
	startCtx, timer := withStartTimer(ctx, a.cmd)
	defer timer.stop()
	pod, obstacle, err := a.add(startCtx, container)
	if obstacle != "" {
		return result{obstacle: obstacle, err: err}
	}
	if err != nil && !errors.As(err, new(*unknownOutcome)) {
		return result{err: &StartError{Err: err}}
	}
	a.state = stateAdded
	if err != nil {
		seen.startErr = err
		return seen.result()
	}
	a.pod = pod
	seen.container = cmp.Or(FindContainer(pod.Spec.Containers, container.Name), container)
	stopRenewing := a.renewExpiry(ctx, pod)
	defer stopRenewing()

	// 3. Wait for the start.
	if pod, seen.startErr = a.awaitStart(startCtx, pod, timer); seen.startErr != nil {
		seen.cancellation = context.Cause(ctx)
		return seen.result()
	}

	// 4. Copy the streams until the exit.
	a.warnIfGracePeriodIsIgnored()
	s := a.startStream(ctx, pod)
	defer s.cancel(nil)
	began := time.Now()
	a.awaitExit(ctx, pod, s, &seen)
	if seen.isUnreleased && seen.cancellation == nil {
		seen.attachTime = time.Since(began)
		a.findWhyUnreleased(ctx, &seen)
	}
	seen.isDisconnected = s.isDisconnected.Load()
	hasLostTrack := seen.isDisconnected || seen.stopErr != nil || seen.streamErr != nil
	if a.plan.isRelayed && hasLostTrack && !seen.isUnreleased {
		a.containerID = FindStatus(pod, container.Name).ContainerID
	}
	// After a stop, the error already says that the command was cut.
	hasEndedByItself := seen.stopErr == nil && !seen.isSignaled && !s.isOverLimit()
	if seen.isCut && hasEndedByItself {
		a.warn(ErrOutputCut)
	}

	// 5. Stop a canceled command.
	if seen.cancellation != nil && !seen.isStopped && a.plan.ending != keepContainer {
		stopRenewing()
		a.stop(ctx, s, &seen)
	}
	result := seen.result()
	if seen.isIncomplete && result.exit != nil {
		a.warn(ErrOutputIncomplete)
	}
	return result
}

// define returns the container of the plan, or else nil and the obstacle.
func (a *attempt) define(plan *plan) (*v1.Container, result) {
	container := a.container.DeepCopy()
	if plan.holder != "" {
		if container.Lifecycle != nil && container.Lifecycle.PostStart != nil {
			return nil, result{obstacle: exactImpossible, err: errors.New("the postStart hook would run before the command")}
		}
		if plan.ending == keepContainer && canRestart(container) {
			return nil, result{obstacle: exactImpossible, err: errors.New("the container stays in the pod and can restart, and no client would release its restarts")}
		}
		var err error
		if container, err = plan.holder.Hold(container, a.settings(plan)); err != nil {
			return nil, result{obstacle: holderUnusable, err: err}
		}
	}
	if plan.temporary != "" {
		*container = withTemporaryMode(*container, plan.temporary)
	}
	return container, result{}
}

// successor returns the attempt that follows this one. A status reserves the name of a removed
// container or volume for a while, so the successor can need other names.
func (a *attempt) successor(plan *plan) *attempt {
	next := &attempt{client: a.client, cmd: a.cmd, plan: plan, logger: a.logger, container: a.container.DeepCopy(), pod: a.pod}
	if a.state == stateNotAdded {
		return next
	}
	name := a.container.Name
	if a.cmd.Container.Name == "" {
		next.container.Name = GenerateName(a.pod, namePrefix)
	} else if FindStatus(a.pod, name) != nil && !isBeingDiscarded(a.pod, name) {
		next.container.Name = GenerateName(a.pod, name+"-")
		a.warn(fmt.Errorf("the name %s is no longer available, so the container is named %s", name, next.container.Name))
	}
	next.client.volumes = slices.Clone(a.client.volumes)
	for i := range next.client.volumes {
		volume := &next.client.volumes[i]
		renamed := generateVolumeName()
		for j := range next.container.VolumeMounts {
			if mount := &next.container.VolumeMounts[j]; mount.Name == volume.Name {
				mount.Name = renamed
			}
		}
		volume.Name = renamed
	}
	return next
}

func (a *attempt) warn(err error) {
	if a.cmd.Trace.Warning != nil {
		a.cmd.Trace.Warning(err)
		return
	}
	a.logger.Error(err, "Problem while running a command")
}
