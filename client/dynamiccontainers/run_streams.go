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
	"net/url"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"

	"dynamic-containers/client/internal/stdio"
)

// streamer connects a running container to the command's streams, and returns after the end of its
// output. exited is closed when the pod status reports the exit. exitCode is nil unless the
// streams themselves report it.
type streamer func(ctx context.Context, pod *v1.Pod, name string, exited <-chan struct{}) (exitCode *int, err error)

func withoutStreams(context.Context, *v1.Pod, string, <-chan struct{}) (*int, error) {
	return nil, nil
}

// stream is a running streamer.
type stream struct {
	// done is closed after exitCode and err are set. err is nil or a *StreamError.
	done     chan struct{}
	exitCode *int
	err      error

	noteExit, cancel func()
}

// startStream starts the streamer. The stream outlasts the context, because a canceled command can
// write output while it terminates.
func startStream(ctx context.Context, streamer streamer, pod *v1.Pod, name string) *stream {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	exited := make(chan struct{})
	s := &stream{done: make(chan struct{}), noteExit: sync.OnceFunc(func() { close(exited) }), cancel: cancel}
	go func() {
		defer close(s.done)
		exitCode, err := streamer(ctx, pod, name, exited)
		s.exitCode = exitCode
		if err != nil {
			s.err = &StreamError{Err: err}
		}
	}()
	return s
}

// wait returns the error of a terminated container's stream. If the timeout is zero, it has none.
func (s *stream) wait(timeout time.Duration) error {
	var timedOut <-chan time.Time
	if timeout > 0 {
		timedOut = time.After(timeout)
	}
	select {
	case <-timedOut:
		return &StreamError{Err: fmt.Errorf("the remaining output was not copied within %v", timeout)}
	case <-s.done:
	}
	// If the container has terminated before its command started, there is no output to lose.
	if errors.Is(s.err, stdio.ErrNotStarted) {
		return nil
	}
	return s.err
}

// explainFailure returns the error for a held container that Kubernetes has stopped. The stream
// must have been canceled.
func (s *stream) explainFailure(failure *Failure) error {
	select {
	case <-s.done:
	case <-time.After(time.Second):
		// Only a released command can block the stream, with its output.
		return failure
	}
	switch {
	case !errors.Is(s.err, stdio.ErrNotStarted):
		return failure
	case failure.reason == reasonInterrupted:
		// The kubelet has stopped the container because Run could not attach.
		return s.err
	}
	return &StartError{Err: failure}
}

// exactStreamer returns the streamer for a held container, and can change that container.
func (r *run) exactStreamer(container *v1.Container) streamer {
	options := remotecommand.StreamOptions{Stdin: r.cmd.Stdin, Stdout: r.cmd.Stdout, Stderr: r.cmd.Stderr}
	var detector *stdio.ExitDetector
	// If the container stays, the caller may expect its status to show the exit, and its logs to have
	// only the command's output.
	if r.cmd.Terminal == nil && !r.cmd.Keep && !r.cmd.Retain {
		detector = stdio.DetectExit(container, r.cmd.Stderr)
		options.Stderr = detector
	}
	return func(ctx context.Context, pod *v1.Pod, name string, exited <-chan struct{}) (*int, error) {
		connect := func(ctx context.Context, config *rest.Config, url *url.URL, options remotecommand.StreamOptions) error {
			return stdio.Stream(ctx, config, url, options, exited)
		}
		if err := r.attach(ctx, pod, name, options, connect); err != nil || detector == nil {
			return nil, err
		}
		return detector.Finish()
	}
}

type attachFunc func(context.Context, *rest.Config, *url.URL, remotecommand.StreamOptions) error

// attach attaches stdin, and the output streams that the options have.
func (r *run) attach(ctx context.Context, pod *v1.Pod, name string, options remotecommand.StreamOptions, connect attachFunc) error {
	if r.cmd.Terminal != nil {
		options.Tty = true
		options.Stderr = nil
	}
	parameters := &v1.PodAttachOptions{Container: name, Stdin: true, Stdout: options.Stdout != nil, Stderr: options.Stderr != nil, TTY: options.Tty}
	request := r.client.rest.Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("attach")
	attach := func(sizes remotecommand.TerminalSizeQueue) error {
		options.TerminalSizeQueue = sizes
		return connect(ctx, r.client.config, request.VersionedParams(parameters, scheme.ParameterCodec).URL(), options)
	}
	if r.cmd.Terminal == nil {
		return attach(nil)
	}
	return r.cmd.Terminal(attach)
}
