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
	"time"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/internal/stdio"
)

var errNoShell = fmt.Errorf("the image has no usable %s with %s", stdio.Shell, stdio.ShellTools)

// slowAttach is the time after which an attach has had its chance. If the node gives up on a client
// sooner after that client has begun to attach, the client came late.
const slowAttach = 10 * time.Second

// observation is what an attempt has seen of a container that it may have added.
type observation struct {
	// container has the API server's defaults, if the addition has returned them.
	container *v1.Container
	// holder is empty unless the command is held.
	holder stdio.Holder

	// startErr is why the attempt has not seen the container start.
	startErr error
	// isUnreleased is true if the command is held, and was never released.
	isUnreleased bool
	// hasPodCompleted is true if the workload had completed when the attempt gave up the release.
	hasPodCompleted bool
	// attachTime is how long the attempt has tried to release the command before that.
	attachTime time.Duration
	// hasHolderTimedOut is true if the holder has exited because no client has released the command.
	hasHolderTimedOut bool
	// markerCode is the exit code that the holder has written to the streams.
	markerCode *int
	// isCut is true if the holder has killed processes that could still write output.
	isCut bool
	// isIncomplete is true if the container has exited before the end of its output had arrived.
	isIncomplete bool
	// isDisconnected is true if a relay was trying to attach again when the attempt ended.
	isDisconnected bool
	// isSignaled is true if the holder has forwarded a stop signal to the command or its filters.
	isSignaled bool
	// status is the exit that the pod has reported.
	status *ExitStatus
	// stopErr is why the pod will report no exit of the command's own: a *Failure or NotFound.
	stopErr   error
	streamErr error
	// cancellation is the cause of the caller's context or ErrTimeLimit, if that ended the attempt.
	cancellation error
	// isStopped is true if the attempt or the holder has tried to stop the command because of the
	// cancellation. hasTerminated is true if the pod has then shown the container's termination.
	isStopped, hasTerminated bool
}

// result is the outcome of an attempt. If it has an obstacle, err describes that obstacle.
type result struct {
	exit     *ExitStatus
	err      error
	obstacle obstacle
}

// result decides how the command has ended.
func (o observation) result() result {
	name := o.container.Name
	switch {
	case o.startErr != nil:
		return o.startResult()
	case o.isStopped:
		err := fmt.Errorf("container %s was stopped: %w", name, o.cancellation)
		if !o.hasTerminated {
			err = fmt.Errorf("container %s may still be running: %w", name, o.cancellation)
		}
		// If the command has not started, there is no output to lose.
		if o.streamErr != nil && !o.isUnreleased {
			err = errors.Join(err, &StreamError{Err: o.streamErr})
		}
		return result{exit: o.status, err: err}
	case o.cancellation != nil:
		return result{err: o.cancellation}
	case o.isUnreleased:
		return o.unreleasedResult()
	case o.stopErr != nil:
		return o.stopResult()
	case o.isSignaled:
		return result{err: &Failure{Container: name, Explanation: "the command was stopped by a signal to process 1 of the container, such as from the container runtime"}}
	case o.streamErr != nil:
		return result{err: &StreamError{Err: o.streamErr}}
	}
	exit := o.status
	if exit == nil {
		exit = exitStatusFromMarker(o.container, o.markerCode)
	}
	if exit.Code != 0 {
		return result{exit: exit, err: &ExitError{Container: name, ExitStatus: *exit}}
	}
	if o.isIncomplete {
		return result{err: &StreamError{Err: ErrOutputIncomplete}}
	}
	return result{exit: exit}
}

// stopResult is the result for a released command whose container was stopped from outside.
func (o observation) stopResult() result {
	failure, hasFailed := errors.AsType[*Failure](o.stopErr)
	if !hasFailed || !o.isDisconnected {
		return result{err: o.stopErr}
	}
	// The holder of a completed command waits for its client, and is stopped like any other.
	explained := *failure
	explained.Explanation += "; the connection to the container was lost, so the command may have completed"
	return result{err: &explained}
}

// startResult is the result for a container that the attempt has not seen start. The error is a
// StartError only if the command cannot have started.
func (o observation) startResult() result {
	err := &StartError{Err: o.startErr}
	failure, hasFailed := errors.AsType[*Failure](o.startErr)
	isHolderMissing := hasFailed && failure.isAboutExecutable()
	switch {
	case o.holder != "" && o.cancellation != nil:
		return result{err: err}
	case isHolderMissing && o.holder == stdio.Shell:
		return result{obstacle: holderUnusable, err: fmt.Errorf("%w: %s", errNoShell, failure.Explanation)}
	case isHolderMissing && o.holder == stdio.Program:
		return result{obstacle: holderUnusable, err: fmt.Errorf("the container did not start with %s: %s", o.holder, failure.Explanation)}
	case o.holder != "" || (hasFailed && failure.precedesStart()):
		return result{err: err}
	}
	return result{err: fmt.Errorf("%w; the command of container %s may have started", o.startErr, o.container.Name)}
}

// unreleasedResult is the result for a held container that has started, although its command has
// not.
func (o observation) unreleasedResult() result {
	failure, hasFailed := errors.AsType[*Failure](o.stopErr)
	// The kubelet also interrupts a container that has no client.
	isInterrupted := hasFailed && failure.reason == reasonInterrupted
	hasNodeGivenUp := isInterrupted || (o.stopErr == nil && o.hasHolderTimedOut)
	switch {
	case o.hasPodCompleted:
		return o.notStarted("the pod completed before the command started")
	case o.stopErr == nil && errors.Is(o.streamErr, stdio.ErrNoRelay):
		return result{obstacle: relayUnavailable, err: o.streamErr}
	case hasNodeGivenUp && o.attachTime < slowAttach:
		return o.notStarted("the container was stopped before this client had attached, so the command has not started; run it again")
	case hasNodeGivenUp, o.stopErr == nil && o.status == nil:
		return result{obstacle: exactImpossible, err: fmt.Errorf("cannot attach to the container: %w", o.streamErr)}
	case o.stopErr == nil:
		return o.holderExitResult()
	}
	return result{err: &StartError{Err: o.stopErr}}
}

func (o observation) notStarted(explanation string) result {
	return result{err: &StartError{Err: &Failure{Container: o.container.Name, Explanation: explanation}}}
}

// holderExitResult is the result for a holder that has exited by itself before the release.
func (o observation) holderExitResult() result {
	// goRuntimeFailure is the exit code with which Go rejects its settings, and terminated is that
	// after SIGTERM.
	const goRuntimeFailure, terminated = 2, 143
	err := fmt.Errorf("%s exited with code %d (%s) before the command started", o.holder, o.status.Code, explain(o.status.Reason, o.status.Message))
	switch {
	case o.status.Reason == "OOMKilled":
		return result{err: &StartError{Err: fmt.Errorf("%w; raise the memory limit of the container or the pod", err)}}
	case o.status.Code == terminated:
		return o.notStarted("the container was stopped before the command started")
	case o.holder == stdio.Shell:
		err = fmt.Errorf("%w: %w", errNoShell, err)
	case o.status.Code == goRuntimeFailure:
		err = fmt.Errorf("%w, as it does for an invalid GOMEMLIMIT or an obsolete GODEBUG", err)
	}
	return result{obstacle: holderUnusable, err: err}
}

// exitStatusFromMarker returns the exit status that the pod is about to report, or nil if the
// holder's exit code does not tell.
func exitStatusFromMarker(c *v1.Container, code *int) *ExitStatus {
	// A preStop hook can end the command without a signal.
	if code == nil || c.Lifecycle != nil {
		return nil
	}
	if *code == 0 {
		return &ExitStatus{Reason: "Completed"}
	}
	hasOtherMessage := c.TerminationMessagePath != v1.TerminationMessagePathDefault || c.TerminationMessagePolicy != v1.TerminationMessageReadFile
	// The kubelet must see a failure that a restart rule can match.
	if hasOtherMessage || canRestart(c) {
		return nil
	}
	return &ExitStatus{Code: *code, Reason: "Error"}
}
