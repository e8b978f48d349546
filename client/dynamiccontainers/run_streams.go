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
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"

	"dynamic-containers/client/internal/stdio"
)

// stream copies the streams of a running container.
type stream struct {
	// started is closed when the command starts. A held command starts later than its container.
	started chan struct{}
	// isLimitConfirmed is true if the holder enforces the time limit. overLimit is closed when the
	// holder begins to do so.
	isLimitConfirmed atomic.Bool
	overLimit        chan struct{}
	// isDisconnected is true while a relay tries to attach again. finished is closed when a relay only
	// has to deliver the rest of stdout.
	isDisconnected atomic.Bool
	finished       chan struct{}
	// writes counts the writes to the caller's writers that are in progress.
	writes atomic.Int32
	// done is closed after report and err are set.
	done   chan struct{}
	report stdio.Report
	err    error

	// noteExit tells the stream that the pod status has reported the exit.
	noteExit func()
	cancel   context.CancelCauseFunc
}

// startStream connects the container to the command's streams. The stream outlasts the context,
// because a canceled command can write output while it terminates.
func (a *attempt) startStream(ctx context.Context, pod *v1.Pod) *stream {
	stdout, stderr := a.meteredOutputs(ctx)
	canceled := ctx.Done()
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	exited := make(chan struct{})
	s := &stream{
		started: make(chan struct{}), overLimit: make(chan struct{}), finished: make(chan struct{}), done: make(chan struct{}),
		noteExit: sync.OnceFunc(func() { close(exited) }), cancel: cancel,
	}
	options := remotecommand.StreamOptions{Stdin: a.cmd.Stdin, Stdout: trackedWriter{stdout, &s.writes}, Stderr: trackedWriter{stderr, &s.writes}}
	settings := a.settings(a.plan)
	settings.OnEvent = a.eventHandler(s)
	if a.plan.isRelayed {
		settings.OnConnection, settings.CheckReconnect, settings.StopReconnecting = a.connectionHandler(s), a.reconnectCheck(pod), canceled
		go s.enforceWaitDelay(a.cmd.WaitDelay, canceled)
	}
	if a.plan.holder == "" {
		close(s.started)
	}
	go func() {
		defer close(s.done)
		switch a.plan.streams {
		case exactStreams:
			s.err = a.attach(ctx, pod, options, func(ctx context.Context, config *rest.Config, url *url.URL, options remotecommand.StreamOptions) (err error) {
				s.report, err = stdio.Stream(ctx, config, url, options, settings, exited)
				return err
			})
		case logStreams:
			s.err = a.streamLogs(ctx, pod, options.Stdout, exited)
		}
	}()
	return s
}

// eventHandler returns the function that passes the holder's events on.
func (a *attempt) eventHandler(s *stream) func(stdio.Event) {
	handlers := map[stdio.Event]func(){
		stdio.Released:        sync.OnceFunc(func() { close(s.started) }),
		stdio.LimitConfirmed:  func() { s.isLimitConfirmed.Store(true) },
		stdio.LimitExceeded:   sync.OnceFunc(func() { close(s.overLimit) }),
		stdio.WaitsForFilters: func() { a.warn(ErrOutputPending) },
		stdio.Finished:        sync.OnceFunc(func() { close(s.finished) }),
	}
	return func(event stdio.Event) { handlers[event]() }
}

// settings returns the settings of the plan's holder.
func (a *attempt) settings(plan *plan) stdio.Settings {
	return stdio.Settings{
		Relay: plan.isRelayed,
		Stdin: a.cmd.Stdin != nil,
		// If the container stays, the caller may expect its status to show the exit.
		ReportExit:  a.cmd.Terminal == nil && plan.ending == discardContainer,
		GracePeriod: seconds(a.pod.Spec.TerminationGracePeriodSeconds),
		KillAfter:   a.cmd.GracePeriod,
		TimeLimit:   a.cmd.TimeLimit,
	}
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

// drain records the outcome of the stream of a stopped container that has terminated.
func (s *stream) drain(waitDelay time.Duration, seen *observation) {
	s.noteExit()
	if s.endsWithin(waitDelay) {
		s.record(seen)
	} else {
		seen.streamErr = waitDelayError(waitDelay)
	}
}

func waitDelayError(waitDelay time.Duration) error {
	return fmt.Errorf("the remaining output was not copied within %v", waitDelay)
}

// record adds the outcome of the stream, which has ended, to the observation.
func (s *stream) record(seen *observation) {
	seen.markerCode, seen.isCut, seen.streamErr = s.report.ExitCode, s.report.IsCut, s.err
	seen.isSignaled, seen.isIncomplete = s.report.IsStopped, s.report.IsIncomplete
	seen.isUnreleased = seen.holder != "" && !s.report.IsReleased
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
