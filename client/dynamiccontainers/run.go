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

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"

	"dynamic-containers/client/internal/stdio"
)

const namePrefix = "run-"

// Run runs a command once, in a container that it adds to the pod, and returns the exit status. The
// pod needs only a namespace and a name. The client must come from NewForConfig.
//
// The container is temporary, so it affects neither the pod's readiness nor its outcome. Before Run
// returns, it removes the container and discards its status. If the container can still be running,
// Run also waits until it has terminated. If your process is killed, the kubelet stops a command
// with exact streams, and any other expires.
//
// The node does not log exact streams. If it logs the output, and that passes a quarter of the
// pod's ephemeral-storage limit, Run warns once, because the kubelet evicts a pod above its limit.
//
// Only StreamsExact holds the command back until Run has attached, so only such a command runs at
// most once. If the container runtime restarts while it starts any other container, the kubelet can
// start that container again, as in any pod.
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
//   - Any other error, if Run cannot tell whether a command that was not held has started.
func (c Client) Run(ctx context.Context, pod *v1.Pod, cmd Command) (*ExitStatus, error) {
	r, err := c.prepareRun(ctx, pod, cmd)
	if err != nil {
		return nil, &StartError{Err: err}
	}
	if !cmd.hasStreams() {
		return r.attempt(ctx, r.container, notHeld, withoutStreams)
	}
	defer guardWriters(&r.cmd)()
	r.warnAboutLargeOutput(ctx)
	if cmd.Streams == StreamsLogs {
		return r.attempt(ctx, r.container, notHeld, r.streamLogs)
	}
	exit, obstacle, err := r.attemptExactly(ctx)
	if obstacle == "" {
		return exit, err
	}
	err = fmt.Errorf("%w: %s", ErrNotExact, obstacle)
	if cmd.Streams != StreamsAuto {
		return nil, &StartError{Err: err}
	}
	r.warn(fmt.Errorf("%w; using %s", err, stdio.LogsCaveat))
	r.isAttached = false
	if err := r.releaseNames(ctx); err != nil {
		return nil, &StartError{Err: err}
	}
	return r.attempt(ctx, r.container, notHeld, r.streamLogs)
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
	// isAttached is true if the container asks the node to discard the output.
	isAttached bool
}

// holding says whether a container waits for Run before it starts its command.
type holding bool

const (
	held    holding = true
	notHeld holding = false
)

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
	if c.Throttled == nil {
		c.Throttled = cmd.Trace.Waiting
	}
	r := &run{client: c, cmd: cmd, logger: klog.FromContext(ctx).WithValues("pod", klog.KObj(pod)), pod: pod}
	r.container, err = cmd.container(pod)
	if err != nil {
		return nil, err
	}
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
	container, err := stdio.Hold(r.container, seconds(r.pod.Spec.TerminationGracePeriodSeconds))
	if err != nil {
		return nil, err.Error(), nil
	}
	exit, err := r.attempt(ctx, container, held, r.exactStreamer(container))
	if ctx.Err() != nil {
		return exit, "", err
	}
	// Look only at the outermost error. A stream of the caller can fail with that of another Run.
	switch err := err.(type) { //nolint:errorlint
	case *StartError:
		if err.ShellCode() != 0 {
			return nil, "the image has no usable " + string(stdio.Shell), nil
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
func (r *run) attempt(ctx context.Context, container *v1.Container, holding holding, streamer streamer) (*ExitStatus, error) {
	name := container.Name
	startCtx, cancel := r.withStartTimeout(ctx)
	defer cancel()
	pod, err := r.addTemporary(startCtx, container, holding)
	if err != nil {
		if !errors.As(err, new(*unknownOutcome)) {
			return nil, &StartError{Err: err}
		}
		r.cleanUp(ctx, true)
		return nil, startErrorFor(name, holding, err)
	}
	r.pod = pod
	r.hasAdded = true
	added := cmp.Or(FindContainer(pod.Spec.Containers, name), container)
	stopRenewing := r.renewExpiry(ctx, pod, name)

	pod, err = r.awaitStart(startCtx, pod)
	if err != nil {
		stopRenewing()
		r.cleanUp(ctx, true)
		return nil, startErrorFor(name, holding, err)
	}
	s := startStream(ctx, streamer, pod, name)
	defer s.cancel()
	exit, err := r.awaitExit(ctx, pod, added, s)
	stopRenewing()
	if err != nil && ctx.Err() != nil && !r.cmd.Keep {
		return r.terminate(ctx, s)
	}
	s.cancel()
	if failure, ok := err.(*Failure); ok && holding == held { //nolint:errorlint // See attemptExactly.
		err = s.explainFailure(failure)
	}
	r.cleanUp(ctx, exit == nil || canRestart(container))
	if exit != nil && exit.Code != 0 {
		err = &ExitError{Container: name, ExitStatus: *exit}
	}
	return exit, err
}
