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
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	restclient "k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/kubectl/pkg/cmd/attach"
	"k8s.io/kubectl/pkg/cmd/exec"
	"k8s.io/kubectl/pkg/util/interrupt"

	"dynamic-containers/client/stdio"
)

// exitReportDelay is how long to wait for the pod status to report an exit after a stream closed.
const exitReportDelay = 5 * time.Second

// streamer connects a running container to the command's streams, and returns after the end of its
// output. exited is closed when the pod status reports the exit. succeeded is true only if the
// streams themselves show that the command has succeeded.
type streamer func(ctx context.Context, name string, exited <-chan struct{}) (succeeded bool, err error)

// exactStreamer returns the streamer for a held container, and can change that container.
func (o *RunOptions) exactStreamer(held *corev1.Container) streamer {
	streams := o.IOStreams
	if !o.Stdin {
		streams.In = strings.NewReader("")
	}
	var detector *stdio.SuccessDetector
	// If the container stays, the user's next command may expect its status to show the exit.
	if !o.TTY && o.Remove {
		detector = stdio.DetectSuccess(held, o.ErrOut)
		streams.ErrOut = detector
	}
	return func(ctx context.Context, name string, _ <-chan struct{}) (bool, error) {
		if err := o.attach(ctx, name, streams, heldAttach{ctx}); err != nil || detector == nil {
			return false, err
		}
		return detector.Finish()
	}
}

// heldAttach implements attach.RemoteAttach for a held container.
type heldAttach struct {
	ctx context.Context
}

func (a heldAttach) Attach(url *url.URL, config *restclient.Config, stdin io.Reader, stdout, stderr io.Writer, tty bool, sizes remotecommand.TerminalSizeQueue) error {
	return stdio.Stream(a.ctx, config, url, remotecommand.StreamOptions{Stdin: stdin, Stdout: stdout, Stderr: stderr, Tty: tty, TerminalSizeQueue: sizes})
}

// logStreamer is the streamer for a container that is not held.
func (o *RunOptions) logStreamer(ctx context.Context, name string, exited <-chan struct{}) (bool, error) {
	return false, o.streamLogs(ctx, name, exited)
}

// streamLogs copies the output from the logs, because attaching would miss its beginning. Only a
// terminal receives its output through attach.
func (o *RunOptions) streamLogs(ctx context.Context, name string, exited <-chan struct{}) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// A stream can fail or close only because the container has exited.
	failUnlessExited := func(err error) {
		select {
		case <-exited:
		case <-ctx.Done():
		case <-time.After(exitReportDelay):
			cancel(err)
		}
	}
	if o.TTY {
		o.warn("if you don't see a command prompt, try pressing enter")
		err := o.attach(ctx, name, o.IOStreams, o.Attach)
		if err == nil {
			return nil
		}
		failUnlessExited(fmt.Errorf("failed to attach to the container: %w", err))
	} else if o.Stdin {
		go func() {
			if err := o.attach(ctx, name, genericiooptions.IOStreams{In: o.In}, o.Attach); err != nil {
				failUnlessExited(fmt.Errorf("failed to attach to the container: %w", err))
			}
		}()
	}

	logs, err := o.Client.Pods.Pods(o.Pod.Namespace).GetLogs(o.Pod.Name, &corev1.PodLogOptions{Container: name, Follow: true}).Stream(ctx)
	if err == nil {
		defer logs.Close() //nolint:errcheck
		_, err = io.Copy(o.Out, logs)
	}
	switch {
	case apierrors.IsForbidden(err):
		o.warn("the output is not available: %v", err)
		return nil
	case err != nil:
		return cmp.Or(context.Cause(ctx), fmt.Errorf("failed to copy the logs of container %s: %w", name, err))
	}
	failUnlessExited(fmt.Errorf("the connection to the logs of container %s was lost", name))
	return context.Cause(ctx)
}

// attach attaches the streams until the container closes them or the context is done.
func (o *RunOptions) attach(ctx context.Context, name string, streams genericiooptions.IOStreams, remote attach.RemoteAttach) error {
	pod := o.Pod.DeepCopy()
	pod.Spec.Containers = []corev1.Container{{Name: name, Stdin: true, TTY: o.TTY}}
	options := &attach.AttachOptions{
		StreamOptions: exec.StreamOptions{
			IOStreams:     streams,
			Namespace:     pod.Namespace,
			PodName:       pod.Name,
			ContainerName: name,
			Stdin:         true,
			TTY:           o.TTY,
			Quiet:         true,
			// On a signal, restore the terminal but do not exit, so that cleanup can run.
			InterruptParent: interrupt.New(nil),
		},
		DisableStderr: streams.ErrOut == nil,
		Pod:           pod,
		Config:        o.Config,
		Attach:        remote,
		AttachFunc:    attach.DefaultAttachFunc,
	}
	return untilDone(ctx, options.Run)
}

// untilDone calls f, but returns early if the context is done. A read or write of a standard stream
// cannot be canceled.
func untilDone(ctx context.Context, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// stream runs the streamer until the container has exited and its output is complete. It returns a
// pod whose status shows the exit, or nil if the streams show that the command has succeeded.
func (o *RunOptions) stream(ctx context.Context, pod *corev1.Pod, added *corev1.Container, stream streamer) (*corev1.Pod, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	exited := make(chan struct{})
	go func() {
		var err error
		if pod, err = o.Client.Wait(ctx, pod, added.Name, exitedUnchanged(added)); err != nil {
			cancel(err)
			return
		}
		close(exited)
	}()
	var succeeded bool
	err := untilDone(ctx, func() (err error) {
		succeeded, err = stream(ctx, added.Name, exited)
		return err
	})
	// A preStop hook can end the command without a signal. Only the pod shows that.
	if err != nil || succeeded && added.Lifecycle == nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	select {
	case <-exited:
		return pod, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
