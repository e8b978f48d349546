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
type streamer func(ctx context.Context, pod *v1.Pod, exited <-chan struct{}) (exitCode *int, err error)

// streamer returns the streamer of the plan.
func (a *attempt) streamer(ctx context.Context, container *v1.Container) streamer {
	options := remotecommand.StreamOptions{Stdin: a.cmd.Stdin}
	options.Stdout, options.Stderr = a.meteredOutputs(ctx)
	switch a.plan.streams {
	case exactStreams:
		return a.exactStreamer(container, options)
	case logStreams:
		return func(ctx context.Context, pod *v1.Pod, exited <-chan struct{}) (*int, error) {
			return nil, a.streamLogs(ctx, pod, options.Stdout, exited)
		}
	}
	return func(context.Context, *v1.Pod, <-chan struct{}) (*int, error) { return nil, nil }
}

// stream is a running streamer.
type stream struct {
	// done is closed after exitCode and err are set.
	done     chan struct{}
	exitCode *int
	err      error

	noteExit, cancel func()
}

// startStream starts the streamer. The stream outlasts the context, because a canceled command can
// write output while it terminates.
func startStream(ctx context.Context, streamer streamer, pod *v1.Pod) *stream {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	exited := make(chan struct{})
	s := &stream{done: make(chan struct{}), noteExit: sync.OnceFunc(func() { close(exited) }), cancel: cancel}
	go func() {
		defer close(s.done)
		s.exitCode, s.err = streamer(ctx, pod, exited)
	}()
	return s
}

// endsWithin waits for the end of the stream. A timeout of zero means no limit.
func (s *stream) endsWithin(timeout time.Duration) bool {
	var timedOut <-chan time.Time
	if timeout > 0 {
		timedOut = time.After(timeout)
	}
	select {
	case <-timedOut:
		return false
	case <-s.done:
		return true
	}
}

// record adds the outcome of the stream, which has ended, to the observation.
func (s *stream) record(seen *observation) {
	seen.markerCode, seen.streamErr = s.exitCode, s.err
	seen.isUnreleased = errors.Is(s.err, stdio.ErrNotStarted)
}

// exactStreamer returns the streamer for a held container, and can change that container.
func (a *attempt) exactStreamer(container *v1.Container, options remotecommand.StreamOptions) streamer {
	var detector *stdio.ExitDetector
	// If the container stays, the caller may expect its status to show the exit, and its logs to have
	// only the command's output.
	if a.cmd.Terminal == nil && a.plan.ending == discardContainer {
		detector = stdio.DetectExit(container, options.Stderr)
		options.Stderr = detector
	}
	return func(ctx context.Context, pod *v1.Pod, exited <-chan struct{}) (*int, error) {
		connect := func(ctx context.Context, config *rest.Config, url *url.URL, options remotecommand.StreamOptions) error {
			return stdio.Stream(ctx, config, url, options, exited)
		}
		if err := a.attach(ctx, pod, options, connect); err != nil || detector == nil {
			return nil, err
		}
		return detector.Finish()
	}
}

type attachFunc func(context.Context, *rest.Config, *url.URL, remotecommand.StreamOptions) error

// attach attaches stdin, and the output streams that the options have.
func (a *attempt) attach(ctx context.Context, pod *v1.Pod, options remotecommand.StreamOptions, connect attachFunc) error {
	if a.cmd.Terminal != nil {
		options.Tty = true
		options.Stderr = nil
	}
	parameters := &v1.PodAttachOptions{Container: a.container.Name, Stdin: true, Stdout: options.Stdout != nil, Stderr: options.Stderr != nil, TTY: options.Tty}
	request := a.client.rest.Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("attach")
	attach := func(sizes remotecommand.TerminalSizeQueue) error {
		options.TerminalSizeQueue = sizes
		return connect(ctx, a.client.config, request.VersionedParams(parameters, scheme.ParameterCodec).URL(), options)
	}
	if a.cmd.Terminal == nil {
		return attach(nil)
	}
	return a.cmd.Terminal(attach)
}
