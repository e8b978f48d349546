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
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"

	"dynamic-containers/client/internal/stdio"
)

const (
	namePrefix    = "run-"
	defaultExpiry = 30 * time.Second
	// minExpiry leaves time for a renewal, although an expiry has only whole seconds.
	minExpiry = 10 * time.Second
)

// Run runs a command once, in a container that it adds to the pod, and returns the exit status. The
// pod needs only a namespace and a name. The client must come from NewForConfig.
//
// The container is exempt from pod readiness. Before Run returns, it removes the container and
// discards its status. If the container can still be running, Run also waits until it has
// terminated. If your process is killed, the container expires.
//
// The node also logs the command's output. If that output passes a quarter of the pod's
// ephemeral-storage limit, Run warns once, because the kubelet evicts a pod above its limit.
//
// The exit status is nil unless the container has exited. The error is one of these:
//
//   - nil, after the exit code 0.
//   - *ExitError, after any other exit code.
//   - *StartError, if the command has not started.
//   - *StreamError, if the connection was lost or a stream failed. Run terminates the command.
//   - *Failure or NotFound, if Kubernetes stopped the container or deleted the pod. The exit code
//     then says nothing about the command, so there is no exit status.
//   - An error that wraps the cause of the context. If the context is canceled while the command
//     runs, the container gets its stop signal and grace period. Run copies the output until the
//     container has terminated, and also returns its exit status.
func (c Client) Run(ctx context.Context, pod *v1.Pod, cmd Command) (*ExitStatus, error) {
	r, err := c.prepareRun(ctx, pod, cmd)
	if err != nil {
		return nil, &StartError{Err: err}
	}
	if !cmd.hasStreams() {
		return r.attempt(ctx, r.container, noStreams)
	}
	defer guardWriters(&r.cmd)()
	r.warnAboutLargeOutput()
	if cmd.Streams == StreamsLogs {
		return r.attempt(ctx, r.container, r.streamLogs)
	}
	exit, obstacle, err := r.attemptExactly(ctx)
	if obstacle == "" {
		return exit, err
	}
	err = fmt.Errorf("%w: %s", ErrNotExact, obstacle)
	if cmd.Streams != StreamsAuto {
		return nil, &StartError{Err: err}
	}
	r.warn(fmt.Errorf("%w; using the container's logs, which merge stderr into stdout and can alter or lose output", err))
	if err := r.releaseNames(ctx); err != nil {
		return nil, &StartError{Err: err}
	}
	return r.attempt(ctx, r.container, r.streamLogs)
}

// run is one call of Run.
type run struct {
	client Client
	cmd    Command
	logger klog.Logger
	// pod is the version that the last addition or removal returned.
	pod       *v1.Pod
	container *v1.Container
	// hasAdded is true if an attempt has used the names of the container and of its volumes.
	hasAdded bool
}

func (c Client) prepareRun(ctx context.Context, pod *v1.Pod, cmd Command) (_ *run, err error) {
	if c.config == nil || c.DryRun {
		return nil, errors.New("running a command needs a client from NewForConfig, without DryRun")
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if pod.Namespace == "" || pod.Name == "" {
		return nil, fmt.Errorf("pod %q: both a namespace and a name are required", pod.Name)
	}
	if pod.UID == "" {
		pod, err = c.Pods.Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
		if err != nil {
			return nil, err
		}
	}
	c.ReadinessExempt = true
	r := &run{client: c, cmd: cmd, logger: klog.FromContext(ctx).WithValues("pod", klog.KObj(pod)), pod: pod}
	r.container, err = cmd.container(pod)
	if err != nil {
		return nil, err
	}
	r.cmd.Expiry = cmp.Or(cmd.Expiry, defaultExpiry)
	if risk := FindDeletionRisk(pod, c.EffectsOfAdding(pod, r.container)); risk != nil && !cmd.AllowPodDeletion {
		return nil, fmt.Errorf("pod %s was not updated: %w", pod.Name, risk)
	}
	pod, pruned, err := c.Prune(ctx, pod, c.Now())
	if err != nil {
		r.warn(fmt.Errorf("failed to remove expired containers: %w", err))
		return r, nil
	}
	r.pod = pod
	if len(pruned) > 0 && cmd.Trace.Pruned != nil {
		cmd.Trace.Pruned(pruned)
	}
	return r, nil
}

func (r *run) warn(err error) {
	if r.cmd.Trace.Warning != nil {
		r.cmd.Trace.Warning(err)
		return
	}
	r.logger.Error(err, "Problem while running a command")
}

// attemptExactly runs the container with exact streams. If that is impossible, the command does not
// start, and obstacle says why.
func (r *run) attemptExactly(ctx context.Context) (_ *ExitStatus, obstacle string, _ error) {
	held, err := stdio.Hold(r.container)
	if err != nil {
		return nil, err.Error(), nil
	}
	exit, err := r.attempt(ctx, held, r.exactStreamer(held))
	if ctx.Err() != nil {
		return exit, "", err
	}
	// Look only at the outermost error. A stream of the caller can fail with that of another Run.
	switch err := err.(type) { //nolint:errorlint
	case *StartError:
		if err.ShellCode() != 0 {
			return nil, "the image has no usable " + stdio.Shell, nil
		}
	case *StreamError:
		if errors.Is(err, stdio.ErrNotStarted) {
			return nil, err.Error(), nil
		}
	}
	return exit, "", err
}

// releaseNames prepares the second attempt. A status reserves the name of a removed container or
// volume for a while.
func (r *run) releaseNames(ctx context.Context) error {
	if !r.hasAdded {
		return nil
	}
	name := r.container.Name
	// With Keep, the first attempt is still in the pod.
	pod, err := r.removeOnce(ctx, !r.cmd.Retain)
	if err != nil {
		return err
	}
	r.pod, err = r.client.Wait(ctx, pod, name, Removed)
	if err != nil {
		return err
	}
	if r.cmd.Container.Name == "" {
		r.container.Name = GenerateName(r.pod, namePrefix)
	} else if FindStatus(r.pod, name) != nil && !isBeingDiscarded(r.pod, name) {
		r.container.Name = GenerateName(r.pod, name+"-")
		r.warn(fmt.Errorf("the name %s is no longer available, so the container is named %s", name, r.container.Name))
	}
	r.client.volumes = slices.Clone(r.client.volumes)
	for i := range r.client.volumes {
		volume := &r.client.volumes[i]
		renamed := generateVolumeName()
		for j := range r.container.VolumeMounts {
			if mount := &r.container.VolumeMounts[j]; mount.Name == volume.Name {
				mount.Name = renamed
			}
		}
		volume.Name = renamed
	}
	return nil
}

// attempt adds the container, streams until it exits, and removes it.
func (r *run) attempt(ctx context.Context, container *v1.Container, streamer streamer) (*ExitStatus, error) {
	name := container.Name
	startCtx, cancel := r.withStartTimeout(ctx)
	defer cancel()
	pod, err := r.client.retryAfterDiscard(startCtx, r.pod, []v1.Container{*container}, func() (*v1.Pod, error) { return r.add(ctx, container) })
	if err != nil {
		// The response can have been lost. A container that the pod already had is not this one.
		if !IsRejected(err) && FindContainer(r.pod.Spec.Containers, name) == nil {
			r.cleanUp(ctx, true)
		}
		return nil, &StartError{Err: err}
	}
	r.pod = pod
	r.hasAdded = true
	added := cmp.Or(FindContainer(pod.Spec.Containers, name), container)
	stopRenewing := r.renewExpiry(ctx, pod, name)

	pod, err = r.awaitStart(startCtx, pod)
	if err != nil {
		stopRenewing()
		r.cleanUp(ctx, true)
		return nil, &StartError{Err: err}
	}
	s := startStream(ctx, streamer, pod, name)
	defer s.cancel()
	exit, err := r.awaitExit(ctx, pod, added, s)
	stopRenewing()
	if err != nil && ctx.Err() != nil && !r.cmd.Keep {
		return r.terminate(ctx, s)
	}
	s.cancel()
	r.cleanUp(ctx, exit == nil || canRestart(container))
	if exit != nil && exit.Code != 0 {
		err = &ExitError{Container: name, ExitStatus: *exit}
	}
	return exit, err
}

func canRestart(c *v1.Container) bool {
	return *c.RestartPolicy != v1.ContainerRestartPolicyNever || len(c.RestartPolicyRules) > 0
}

// add adds the container. If the response is lost, the command may already be running, so add
// repeats the request with the same name until it knows the result.
func (r *run) add(ctx context.Context, container *v1.Container) (pod *v1.Pod, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.cmd.Expiry)
	defer cancel()
	isNewName := FindContainer(r.pod.Spec.Containers, container.Name) == nil
	pod, err = r.addOnce(ctx, container)
	for isNewName && isResponseLost(err) {
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(time.Second):
		}
		pod, err = r.addOnce(ctx, container)
		if err == nil {
			break
		}
		// The repetition fails if an earlier request has succeeded.
		current, getErr := r.client.get(context.WithoutCancel(ctx), r.pod)
		if getErr != nil {
			err = getErr
		} else if FindContainer(current.Spec.Containers, container.Name) != nil {
			return current, nil
		}
	}
	return pod, err
}

// isResponseLost returns true for a failed connection, and for a request that has timed out.
func isResponseLost(err error) bool {
	if err == nil || IsRejected(err) {
		return false
	}
	return apierrors.IsTimeout(err) || !errors.As(err, new(apierrors.APIStatus))
}

func (r *run) addOnce(ctx context.Context, container *v1.Container) (*v1.Pod, error) {
	// Do not cancel the request, because the removal could overtake it.
	ctx = context.WithoutCancel(ctx)
	if r.cmd.Keep {
		return r.client.replace(ctx, r.pod, nil, []v1.Container{*container}, nil)
	}
	expiry := r.client.Now().Add(r.cmd.Expiry)
	return r.client.replace(ctx, r.pod, nil, []v1.Container{withExpiryMarker(*container)}, &expiry)
}

// renewExpiry keeps the container from expiring until the context is done or stop is called.
func (r *run) renewExpiry(ctx context.Context, pod *v1.Pod, name string) (stop func()) {
	if r.cmd.Keep {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	period := r.cmd.Expiry / 3
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for delay := period; ; {
			select {
			case <-ctx.Done():
				return
			case <-time.After(delay):
			}
			// Do not cancel the request, because it could overtake the removal, which deletes the expiry.
			requestCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), defaultExpiry/3)
			_, err := r.client.Renew(requestCtx, pod, name, r.client.Now().Add(r.cmd.Expiry))
			cancel()
			delay = period
			if err != nil {
				delay = time.Second
			}
		}
	})
	return func() {
		cancel()
		renewing.Wait()
	}
}

func (r *run) withStartTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if timeout := r.cmd.StartTimeout; timeout > 0 {
		return context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %v", timeout))
	}
	return context.WithCancel(ctx)
}

func (r *run) awaitStart(ctx context.Context, pod *v1.Pod) (*v1.Pod, error) {
	trace := &r.cmd.Trace
	return r.client.Wait(ctx, pod, r.container.Name, func(pod *v1.Pod, name string) (bool, error) {
		started, err := Started(pod, name)
		if started && trace.Started != nil {
			trace.Started(name)
		}
		isWaiting := !started && (err == nil || IsTolerated(err))
		if isWaiting && trace.Waiting != nil {
			trace.Waiting(name, Explain(pod, name))
		}
		return started, err
	})
}

// awaitExit waits until the container has exited and its output is complete.
func (r *run) awaitExit(ctx context.Context, pod *v1.Pod, added *v1.Container, s *stream) (*ExitStatus, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	exited := make(chan *ExitStatus, 1)
	client := r.client
	go func() {
		pod, err := client.Wait(ctx, pod, added.Name, exitedUnchanged(added))
		if err != nil {
			cancel(err)
			return
		}
		exited <- exitStatusOf(pod, added.Name)
		s.noteExit()
	}()
	select {
	case <-s.done:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if s.err != nil {
		return nil, cmp.Or(context.Cause(ctx), s.err)
	}
	// A preStop hook can end the command without a signal. Only the pod shows that.
	if s.succeeded && added.Lifecycle == nil && ctx.Err() == nil {
		return &ExitStatus{Reason: "Completed"}, nil
	}
	select {
	case exit := <-exited:
		return exit, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// exitedUnchanged returns the milestone Exited, but fails if an update makes the kubelet stop the
// added container.
func exitedUnchanged(added *v1.Container) Milestone {
	return func(pod *v1.Pod, name string) (bool, error) {
		if c := FindContainer(pod.Spec.Containers, name); c != nil && needsRestart(added, c) {
			return false, &Failure{Container: name, Explanation: "its image or resources were updated, which restarts it"}
		}
		return Exited(pod, name)
	}
}

func needsRestart(before, after *v1.Container) bool {
	for _, policy := range after.ResizePolicy {
		name := policy.ResourceName
		isUnchanged := after.Resources.Requests[name].Equal(before.Resources.Requests[name]) && after.Resources.Limits[name].Equal(before.Resources.Limits[name])
		if policy.RestartPolicy == v1.RestartContainer && !isUnchanged {
			return true
		}
	}
	return after.Image != before.Image
}

// exitStatusOf returns nil if the container has no status, or has not exited.
func exitStatusOf(pod *v1.Pod, name string) *ExitStatus {
	status := FindStatus(pod, name)
	if status == nil || LastExit(status) == nil {
		return nil
	}
	exit := LastExit(status)
	if exit.ExitCode == 0 {
		return &ExitStatus{Reason: exit.Reason}
	}
	return &ExitStatus{Code: int(exit.ExitCode), Reason: exit.Reason, Message: exit.Message}
}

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
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.cmd.Expiry)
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
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), seconds(r.pod.Spec.TerminationGracePeriodSeconds)+r.cmd.Expiry)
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
