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
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"

	"dynamic-containers/client/internal/apiserver"
	"dynamic-containers/client/internal/stdio"
)

const namePrefix = "run-"

// Run runs a command once, in a container that it adds to the pod, and returns the exit status. The
// pod needs only a namespace and a name. The client must come from NewForConfig.
//
// The container is temporary, so it affects neither the pod's readiness nor its outcome. Before Run
// returns, it removes the container and discards its status. If the container can still be running,
// Run also waits until it has terminated. If your process is killed, the kubelet stops a command
// whose output the node does not log, and any other expires.
//
// If kubelet-hold runs the command and the node does not log it, which is the default, the command
// outlasts a lost connection. Run attaches again for five minutes, and the streams stay exact.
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
//   - *StreamError, if the connection was lost for good or a stream failed. Run terminates the
//     command.
//   - *Failure or NotFound, if the container was stopped from outside, or the pod was deleted. The
//     exit code then says nothing about the command, so there is no exit status.
//   - An error that wraps the cause of the context. If the context is canceled while the command
//     runs, the container gets its stop signal and grace period. Run copies the output until the
//     container has terminated, and also returns its exit status.
//   - An error that wraps ErrTimeLimit, with the exit status if the container has terminated.
//   - Any other error, if Run cannot tell whether a command that was not held has started.
func (c Client) Run(ctx context.Context, pod *v1.Pod, cmd Command) (*ExitStatus, error) {
	if c.config == nil || c.DryRun {
		return nil, &StartError{Err: errors.New("running a command needs a client from NewForConfig, without DryRun")}
	}
	plans, err := plansFor(&cmd, func() []stdio.Holder { return c.holders(ctx) })
	if err != nil {
		return nil, &StartError{Err: err}
	}
	a, err := c.firstAttempt(ctx, pod, &cmd, plans[0])
	if err != nil {
		return nil, &StartError{Err: err}
	}
	if a.plan.isRelayed && c.nodesWithoutRelay.has(a.pod.Spec.NodeName) {
		a.plan = a.plan.next[relayUnavailable]
	}
	defer guardWriters(&cmd)()
	// obstacles explain why the streams cannot be exact.
	var obstacles []string
	for {
		result := a.run(ctx)
		if result.obstacle == "" {
			return result.exit, result.err
		}
		if ctx.Err() != nil {
			return nil, &StartError{Err: context.Cause(ctx)}
		}
		next := a.plan.next[result.obstacle]
		if result.obstacle == relayUnavailable {
			c.nodesWithoutRelay.add(a.pod.Spec.NodeName)
		} else if result.obstacle != logsRequired {
			obstacles = append(obstacles, result.err.Error())
		}
		notExact := fmt.Errorf("%w: %s", ErrNotExact, strings.Join(obstacles, "; "))
		switch {
		case next == nil:
			return nil, &StartError{Err: notExact}
		case next.streams == logStreams:
			a.warn(fmt.Errorf("%w; using %s", notExact, stdio.LogsCaveat))
		case result.obstacle == logsRequired:
			a.warn(fmt.Errorf("the node logs the command's output, because a container without logs was denied: %w", result.err))
		}
		a = a.successor(next)
	}
}

// holders returns the holders that the cluster can have, in order of preference. If the version is
// unknown, trying kubelet-hold is safe, because a node without it runs nothing.
func (c Client) holders(ctx context.Context) []stdio.Holder {
	if identity, err := apiserver.Identify(ctx, c.Discovery); err == nil && !identity.IsPatched() {
		return []stdio.Holder{stdio.Shell}
	}
	return []stdio.Holder{stdio.Program, stdio.Shell}
}

// firstAttempt validates the command, and prunes the pod.
func (c Client) firstAttempt(ctx context.Context, pod *v1.Pod, cmd *Command, plan *plan) (_ *attempt, err error) {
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
	a := &attempt{client: c, cmd: cmd, plan: plan, logger: klog.FromContext(ctx).WithValues("pod", klog.KObj(pod)), pod: pod}
	a.container, err = cmd.container(pod)
	if err != nil {
		return nil, err
	}
	hookSource := PrepareTask(pod, a.container)
	if cmd.Keep {
		*a.container = withTemporaryMode(*a.container, "")
	}
	if risk := FindDeletionRisk(pod, c.EffectsOfAdding(pod, a.container)); risk != nil && !cmd.AllowPodDeletion {
		return nil, fmt.Errorf("pod %s was not updated: %w", pod.Name, risk)
	}
	if hookSource != "" {
		a.warn(fmt.Errorf("the command runs without its preStop hook, because container %s has the same hook", hookSource))
	}
	pod, pruned, err := c.Prune(ctx, pod, c.Now())
	if err != nil {
		a.warn(fmt.Errorf("failed to remove expired containers: %w", err))
		return a, nil
	}
	a.pod = pod
	if len(pruned) > 0 && cmd.Trace.Pruned != nil {
		cmd.Trace.Pruned(pruned)
	}
	return a, nil
}
