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

package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/kubectl/pkg/cmd/attach"
	"k8s.io/kubectl/pkg/cmd/exec"
	"k8s.io/kubectl/pkg/util/interrupt"

	"dynamic-containers/client/dynamiccontainers"
)

// exitReportDelay is how long to wait for the pod status to report an exit after the container's
// streams have closed.
const exitReportDelay = 5 * time.Second

// stream connects the container to the command's streams until the container exits, and returns the
// last observed version of the pod.
//
// The output comes from the logs, because attaching would miss any output that was written before
// the connection is established. Only a TTY session receives its output through attach.
func (o *RunOptions) stream(ctx context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	logs := &containerLogs{IOStreams: o.IOStreams, pods: o.Client.Pods.Pods(pod.Namespace), pod: pod.Name, container: o.Container.Name}
	output := &spool{IOStreams: o.IOStreams, canceled: ctx.Done(), cancel: cancel}
	logs.Out = output

	if o.TTY {
		logs.printRemaining(ctx)
		output.flush()
		attachErr := o.attachTerminal(ctx, pod)
		exited, err := o.waitForExit(ctx, pod)
		switch stillRunning := ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded); {
		case stillRunning && attachErr != nil:
			// Fail, because the container could otherwise wait for input forever.
			return exited, fmt.Errorf("failed to attach the terminal: %w", attachErr)
		case stillRunning:
			// The user detached, and the container is still running. Print only its new output.
			logs.skip(ctx)
		case attachErr == nil:
			return exited, err
		}
		// If the container exited before the terminal was attached, its output is in the logs.
	} else if o.Stdin {
		go o.passStdin(ctx, cancel, pod)
	}

	// The log stream closes with a delay, so use the pod status to detect the exit.
	following, stop := context.WithCancel(ctx)
	defer stop()
	followed := make(chan struct{})
	go func() {
		defer close(followed)
		logs.follow(following)
	}()
	exited, err := o.Client.Wait(ctx, pod, o.Container.Name, dynamiccontainers.Exited)
	if err == nil {
		logs.catchUp(ctx)
	}
	stop()
	<-followed
	if err == nil {
		logs.printRemaining(ctx)
	}
	output.flush()
	return exited, cmp.Or(err, context.Cause(ctx))
}

// waitForExit waits up to exitReportDelay for the pod status to report that the container exited.
func (o *RunOptions) waitForExit(ctx context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
	ctx, cancel := context.WithTimeout(ctx, exitReportDelay)
	defer cancel()
	return o.Client.Wait(ctx, pod, o.Container.Name, dynamiccontainers.Exited)
}

// passStdin forwards the command's standard input to the container. If forwarding fails while the
// container is running, passStdin cancels the command, because the container could otherwise wait
// for input forever.
func (o *RunOptions) passStdin(ctx context.Context, cancel context.CancelCauseFunc, pod *corev1.Pod) {
	err := o.attach(ctx, pod, genericiooptions.IOStreams{In: o.In})
	if err == nil {
		return
	}
	if _, exitErr := o.waitForExit(ctx, pod); errors.Is(exitErr, context.DeadlineExceeded) {
		cancel(fmt.Errorf("failed to forward stdin: %w", err))
	}
}

// attachTerminal attaches the terminal until the container exits or the user detaches.
func (o *RunOptions) attachTerminal(ctx context.Context, pod *corev1.Pod) error {
	if !o.Quiet {
		fmt.Fprintln(o.ErrOut, "If you don't see a command prompt, try pressing enter.") //nolint:errcheck
	}
	return o.attach(ctx, pod, o.IOStreams)
}

// attach attaches the streams until the container exits or the context is done.
func (o *RunOptions) attach(ctx context.Context, pod *corev1.Pod, streams genericiooptions.IOStreams) error {
	options := &attach.AttachOptions{
		StreamOptions: exec.StreamOptions{
			IOStreams:     streams,
			Namespace:     pod.Namespace,
			PodName:       pod.Name,
			ContainerName: o.Container.Name,
			Stdin:         true,
			TTY:           o.TTY,
			Quiet:         true,
			// On a signal, restore the terminal but do not exit, so that cleanup can run.
			InterruptParent: interrupt.New(nil),
		},
		DisableStderr: streams.ErrOut == nil,
		Pod:           pod,
		Config:        o.Config,
		Attach:        o.Attach,
		AttachFunc:    attach.DefaultAttachFunc,
	}
	done := make(chan error, 1)
	go func() { done <- options.Run() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
