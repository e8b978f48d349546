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
	"io"
	"math"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/remotecommand"

	"dynamic-containers/client/internal/stdio"
	"dynamic-containers/client/internal/transport"
)

// exitNoticeDelay is how long the kubelet can need to notice that a container has exited.
const exitNoticeDelay = 5 * time.Second

// streamLogs is the streamer for a container that is not held. It copies the output from the logs,
// because attaching would miss its beginning. Only a terminal receives its output through attach.
func (a *attempt) streamLogs(ctx context.Context, pod *v1.Pod, stdout io.Writer, exited <-chan struct{}) error {
	name := a.container.Name
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// A stream can fail or close only because the container has exited.
	failUnlessExited := func(err error) {
		if !a.client.hasExited(ctx, pod, name, exited) {
			cancel(err)
		}
	}
	if a.cmd.Terminal != nil {
		a.warn(errors.New("if you don't see a command prompt, try pressing enter"))
		err := a.attach(ctx, pod, remotecommand.StreamOptions{Stdin: a.cmd.Stdin, Stdout: stdout}, stdio.Attach)
		if err == nil {
			return nil
		}
		failUnlessExited(fmt.Errorf("failed to attach to the container: %w", err))
	} else if a.cmd.Stdin != nil {
		go func() {
			if err := a.attach(ctx, pod, remotecommand.StreamOptions{Stdin: a.cmd.Stdin}, stdio.Attach); err != nil {
				failUnlessExited(fmt.Errorf("failed to attach to the container: %w", err))
			}
		}()
	}

	switch err := a.copyLogs(ctx, pod, stdout); {
	case apierrors.IsForbidden(err):
		a.warn(fmt.Errorf("the output is not available: %w", err))
		// Returning would end the input.
		select {
		case <-exited:
		case <-ctx.Done():
		}
		return context.Cause(ctx)
	case err != nil:
		return cmp.Or(context.Cause(ctx), fmt.Errorf("failed to copy the logs of container %s: %w", name, err))
	}
	failUnlessExited(fmt.Errorf("the connection to the logs of container %s was lost", name))
	return context.Cause(ctx)
}

// copyLogs follows the container's logs. It retries only before their first byte, because another
// request would repeat the output.
func (a *attempt) copyLogs(ctx context.Context, pod *v1.Pod, stdout io.Writer) error {
	retryCtx, cancel := context.WithTimeout(ctx, transport.RetryTimeout)
	defer cancel()
	var final error
	err := Retry(retryCtx, func(context.Context) error {
		logs, err := a.client.Pods.Pods(pod.Namespace).GetLogs(pod.Name, &v1.PodLogOptions{Container: a.container.Name, Follow: true}).Stream(ctx)
		if apierrors.IsForbidden(err) {
			final = err
			return nil
		} else if err != nil {
			return err
		}
		defer logs.Close() //nolint:errcheck
		counted := &io.LimitedReader{R: logs, N: math.MaxInt64}
		if _, err = io.Copy(stdout, counted); counted.N == math.MaxInt64 {
			return err
		}
		final = err
		return nil
	})
	return cmp.Or(err, final)
}

// hasExited returns true if the container has exited, or is about to. The pod's status can be late
// by any time, so hasExited also asks the kubelet, which ends a followed log only after the exit.
func (c Client) hasExited(ctx context.Context, pod *v1.Pod, name string, exited <-chan struct{}) bool {
	exitsWithin := func(timeout time.Duration) bool {
		select {
		case <-exited:
			return true
		case <-ctx.Done():
			return false
		case <-time.After(timeout):
			return false
		}
	}
	if exitsWithin(exitNoticeDelay) {
		return true
	}
	logsCtx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	logs, err := c.Pods.Pods(pod.Namespace).GetLogs(pod.Name, &v1.PodLogOptions{Container: name, Follow: true, TailLines: new(int64(0))}).Stream(logsCtx)
	if err != nil {
		return exitsWithin(transport.RetryTimeout)
	}
	defer logs.Close() //nolint:errcheck
	defer time.AfterFunc(exitNoticeDelay, cancel).Stop()
	_, err = io.ReadFull(logs, make([]byte, 1))
	return errors.Is(err, io.EOF)
}
