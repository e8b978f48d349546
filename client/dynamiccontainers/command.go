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
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/remotecommand"
)

// Command is the input of Run. Only Container is required.
type Command struct {
	// Container needs an image. Its name defaults to a generated one, and its restart policy to Never.
	// Its Command and Args override the image's ENTRYPOINT and CMD as in any container. Run sets
	// Stdin, StdinOnce and TTY, and drops the probes, which could stop the command. With a warning,
	// it also drops a preStop hook that one of the pod's own containers has.
	Container v1.Container

	// Stdin, Stdout and Stderr are the command's streams. Each can be nil. If all are, Run does not
	// connect to the container, which is then not held.
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// Streams says how Run gets the output.
	Streams StreamMode
	// Terminal gives the container a TTY, whose output goes to Stdout. Run calls Terminal, which must
	// call attach and return its result. Use it to put a local terminal into raw mode meanwhile.
	Terminal func(attach func(remotecommand.TerminalSizeQueue) error) error

	// StartTimeout limits the time until the container starts, including the image pull, and the
	// waits for a name that is being discarded and for etcd's quota. Zero means no limit. To limit the
	// whole call, use its context.
	StartTimeout time.Duration
	// StartTimeoutExcludesPull pauses StartTimeout while the kubelet reports an image pull. A timeout
	// cancels the pull, so an image that needs more time would never start. The kubelet does not
	// report the pull with Keep, or in Kubernetes 1.38.
	StartTimeoutExcludesPull bool
	// TimeLimit limits the time from the command's start. The error then wraps ErrTimeLimit. If
	// kubelet-hold runs the command, it sends SIGTERM at the limit, without a preStop hook, and needs
	// neither this process nor the API server for that. Otherwise, Run stops the command as after a
	// cancellation. Zero means no limit. It cannot be used with Keep.
	TimeLimit time.Duration
	// GracePeriod shortens the time between the stop signal and SIGKILL. Zero means the pod's grace
	// period. That period also applies, with a warning, unless kubelet-hold runs the command.
	GracePeriod time.Duration
	// WaitDelay limits the time for copying the remaining output after a canceled command has
	// terminated, in case a writer blocks. It also applies after Run has learned that the command has
	// exceeded its TimeLimit. Zero means no limit.
	WaitDelay time.Duration
	// Expiry is how long the container outlives a caller that was killed, until another Run or Prune
	// removes it. The default is three times the command's age, between two minutes and an hour. It is
	// at least ten minutes for a command that outlasts a lost connection.
	Expiry time.Duration

	// ExpandReferences lets the kubelet expand $(NAME) and $$ in the command, the arguments and the
	// variables. By default, they arrive literally.
	ExpandReferences bool
	// Retain makes the node log the output, and leaves the status and logs of the removed container to
	// the kubelet's retention.
	Retain bool
	// Keep leaves the container in the pod on every path, even if it is still running. The container
	// is then not temporary: it has logs, and counts for the pod's phase.
	Keep bool
	// AllowPodDeletion adds the container even if FindDeletionRisk finds a risk.
	AllowPodDeletion bool

	Trace Trace
}

// StreamMode is a way to get the output of a command.
type StreamMode string

const (
	// StreamsExact keeps stdout and stderr separate and byte-exact. It needs permission to create
	// pods/attach, and no postStart hook. If the node lacks kubelet-hold, it also needs a Command, and
	// /bin/sh and basic utilities in the image. Otherwise, the command does not start, and the error
	// wraps ErrNotExact. This is the default.
	StreamsExact StreamMode = "exact"
	// StreamsLogs copies the container's logs to Stdout. They merge stderr into stdout, and can alter
	// or lose output.
	StreamsLogs StreamMode = "logs"
	// StreamsAuto tries StreamsExact, and falls back to StreamsLogs with a warning.
	StreamsAuto StreamMode = "auto"
)

// Trace has hooks for following Run. Each can be nil, and can be called from any goroutine.
type Trace struct {
	// Pruned is called if Run has first removed the expired containers of other callers.
	Pruned func(containers []string)
	// Waiting is called with the reason for which the container has not started yet.
	Waiting func(container, explanation string)
	// Started is called after the container has started.
	Started func(container string)
	// Disconnected is called if the command has lost its connection, and Run tries to restore it.
	// Reconnected is called after Run has done so. No input or output is lost.
	Disconnected func(container string, cause error)
	Reconnected  func(container string)
	// Terminating is called before Run waits for a removed container to terminate.
	Terminating func(container string)
	// Warning is called for a problem that does not affect the result, such as a *RemovalError. By
	// default, Run logs it.
	Warning func(error)
}

// ExitStatus describes how a container exited.
type ExitStatus struct {
	// Code is the exit code, or 128 plus the number of the signal that killed the command.
	Code int
	// Reason is that of the container's status, such as Completed, Error or OOMKilled.
	Reason string
	// Message is the container's termination message. It is empty after a success.
	Message string
}

// ExitError means that the command has run, and has exited with a nonzero code.
type ExitError struct {
	Container string
	ExitStatus
}

func (e *ExitError) Error() string {
	return fmt.Sprintf("container %s terminated with exit code %d: %s", e.Container, e.Code, explain(e.Reason, e.Message))
}

// StartError means that the command has not started. Err can be an error of the API server, a
// *Failure, a *DeletionRisk, or the cause of a timeout or cancellation.
type StartError struct {
	Err error
}

func (e *StartError) Error() string { return e.Err.Error() }
func (e *StartError) Unwrap() error { return e.Err }

// StreamError means that the command has started, but its input or output is incomplete. Either the
// connection was lost, or one of the Command's streams has failed.
type StreamError struct {
	Err error
}

func (e *StreamError) Error() string { return e.Err.Error() }
func (e *StreamError) Unwrap() error { return e.Err }

// RemovalError is the warning for a container that Run could not remove. The container expires.
type RemovalError struct {
	Container string
	Err       error
}

func (e *RemovalError) Error() string {
	return fmt.Sprintf("container %s may still be in the pod: %v", e.Container, e.Err)
}
func (e *RemovalError) Unwrap() error { return e.Err }

// ErrNotExact is wrapped by a StartError if StreamsExact is impossible.
var ErrNotExact = errors.New("cannot stream the output exactly")

// ErrStartTimeout is wrapped by the error after Command.StartTimeout.
var ErrStartTimeout = errors.New("timed out")

// ErrTimeLimit is wrapped by the error after Command.TimeLimit.
var ErrTimeLimit = errors.New("the command exceeded its time limit")

// ErrOutputCut is the warning for background processes that still had stdout or stderr open some
// seconds after the command's exit, and were therefore killed.
var ErrOutputCut = errors.New("output may be missing: the command has exited, and its background processes were killed; " +
	"make the command wait for them, or redirect their output")

// ErrOutputIncomplete means that the container has exited before the end of its output had arrived,
// as after an OOM kill of the whole container. It is a warning if the result is a failure anyway,
// and is otherwise wrapped by a StreamError.
var ErrOutputIncomplete = errors.New("output may be missing: the container has exited before the end of its output had arrived")

// ErrOutputPending is the warning for a filter, as in "exec > >(tee log)", that still runs ten
// seconds after the command's exit. Run keeps waiting for the filter.
var ErrOutputPending = errors.New("the command has exited, but a background process that reads from a pipe can still write output, so the wait continues; " +
	"if that process is a daemon, redirect its stdout and stderr")

// EscapeReferences returns a command, argument or variable that arrives in the container as the
// given value. The kubelet would otherwise expand $(NAME), and replace $$ with $.
func EscapeReferences(value string) string {
	if !strings.Contains(value, "$$") && !strings.Contains(value, "$(") {
		return value
	}
	return strings.ReplaceAll(value, "$", "$$")
}

func (cmd *Command) hasStreams() bool {
	return cmd.Stdin != nil || cmd.Stdout != nil || cmd.Stderr != nil
}

// container validates the command, and returns its container, which still needs PrepareTask.
func (cmd *Command) container(pod *v1.Pod) (*v1.Container, error) {
	if cmd.Terminal != nil && cmd.Stdin == nil {
		return nil, errors.New("a Terminal needs Stdin")
	}
	if cmd.Expiry != 0 && cmd.Expiry < minExpiry {
		return nil, fmt.Errorf("invalid Expiry %v: use at least %v", cmd.Expiry, minExpiry)
	}
	if cmd.TimeLimit < 0 || cmd.GracePeriod < 0 {
		return nil, errors.New("neither TimeLimit nor GracePeriod can be negative; for the default, use 0")
	}
	c := cmd.Container.DeepCopy()
	if c.Name == "" {
		c.Name = GenerateName(pod, namePrefix)
	}
	c.Stdin = cmd.Stdin != nil
	c.StdinOnce = c.Stdin
	c.TTY = cmd.Terminal != nil
	for _, value := range expandedValues(c) {
		// JSON would silently replace an invalid byte.
		if !utf8.ValidString(*value) || strings.ContainsRune(*value, 0) {
			return nil, fmt.Errorf("invalid argument or variable %.100q: use UTF-8 without NUL; pass binary data through stdin", *value)
		}
		if !cmd.ExpandReferences {
			*value = EscapeReferences(*value)
		}
	}
	return c, nil
}

// expandedValues returns the strings of the container in which the kubelet expands references.
func expandedValues(c *v1.Container) (values []*string) {
	for i := range c.Command {
		values = append(values, &c.Command[i])
	}
	for i := range c.Args {
		values = append(values, &c.Args[i])
	}
	for i := range c.Env {
		values = append(values, &c.Env[i].Value)
	}
	return values
}
