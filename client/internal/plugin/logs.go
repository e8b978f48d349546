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
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"dynamic-containers/client/dynamiccontainers"
)

// catchUpThreshold is the output size, in bytes, above which catchUp waits for the log stream. It
// is far below the size at which the kubelet rotates a log file by default.
const catchUpThreshold = 1 << 20

// containerLogs prints the logs of a container. It does not repeat lines after reconnecting.
type containerLogs struct {
	genericiooptions.IOStreams
	pods           corev1client.PodInterface
	pod, container string

	// sinceTime is the newest timestamp read so far, truncated to seconds. readCounts maps each
	// timestamp seen since then to the number of lines read across all connections. streamCounts
	// counts only the lines of the current connection. Counts are needed because a runtime can give
	// several lines the same timestamp.
	sinceTime                time.Time
	readCounts, streamCounts map[time.Time]int
	// last is the most recently printed line.
	last   logLine
	warned bool
	// received is the number of bytes received. writing is true while a write is in progress.
	received atomic.Int64
	writing  atomic.Bool
}

type logLine struct {
	timestamp time.Time
	text      []byte
}

// follow streams the logs until the context is done.
func (l *containerLogs) follow(ctx context.Context) {
	wait.UntilWithContext(ctx, func(ctx context.Context) { l.copy(ctx, l.Out, true) }, time.Second)
}

// catchUp waits until the followed stream stops delivering data. If the kubelet has rotated the
// log, a new request cannot return the older lines, so the stream must be drained first. Small logs
// are not rotated, so catchUp does not wait for them.
func (l *containerLogs) catchUp(ctx context.Context) {
	for seen := int64(catchUpThreshold); ctx.Err() == nil && (l.writing.Load() || l.received.Load() > seen); {
		seen = l.received.Load()
		select {
		case <-ctx.Done():
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// printRemaining prints the lines that have not been read yet. This is the last chance to read the
// end of the output, so it retries in case the API server is restarting.
func (l *containerLogs) printRemaining(ctx context.Context) {
	retryCtx, cancel := context.WithTimeout(ctx, cleanUpTimeout)
	defer cancel()
	var denied error
	// The timeout limits only the retries. A successful request may take longer to read.
	err := dynamiccontainers.Retry(retryCtx, func(context.Context) error {
		err := l.stream(ctx, l.Out, false)
		if apierrors.IsForbidden(err) {
			// An API server that is still starting denies requests for both the logs and the pod. If the pod
			// is readable, the user lacks permission for logs, and retrying does not help.
			if _, getErr := l.pods.Get(ctx, l.pod, metav1.GetOptions{}); getErr == nil {
				denied = err
				return nil
			}
		}
		return err
	})
	if err = cmp.Or(err, denied); err != nil && ctx.Err() == nil {
		fmt.Fprintf(l.ErrOut, "warning: the end of the output of container %s may be missing: %v\n", l.container, err) //nolint:errcheck
	}
}

// skip marks the existing lines as read without printing them.
func (l *containerLogs) skip(ctx context.Context) {
	l.copy(ctx, io.Discard, false)
}

func (l *containerLogs) copy(ctx context.Context, out io.Writer, follow bool) {
	if err := l.stream(ctx, out, follow); err != nil && ctx.Err() == nil && !l.warned {
		l.warned = true
		fmt.Fprintf(l.ErrOut, "warning: failed to read the output of container %s: %v\n", l.container, err) //nolint:errcheck
	}
}

func (l *containerLogs) stream(ctx context.Context, out io.Writer, follow bool) error {
	options := &corev1.PodLogOptions{Container: l.container, Follow: follow, Timestamps: true}
	if !l.sinceTime.IsZero() {
		// SinceTime has a precision of one second, so the response repeats some lines.
		options.SinceTime = &metav1.Time{Time: l.sinceTime}
	}
	logs, err := l.pods.GetLogs(l.pod, options).Stream(ctx)
	if err != nil {
		return err
	}
	defer logs.Close() //nolint:errcheck
	l.streamCounts = map[time.Time]int{}
	lines := bufio.NewReader(logs)
	for first := true; ; first = false {
		line, err := lines.ReadBytes('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			return err // Drop the partial line. The next request reads it again.
		}
		l.received.Add(int64(len(line)))
		rawTimestamp, text, _ := bytes.Cut(line, []byte(" "))
		if timestamp, parseErr := time.Parse(time.RFC3339Nano, string(rawTimestamp)); parseErr == nil {
			// Convert to UTC for use as a map key. Parse can allocate a new Location for each call.
			line := logLine{timestamp.UTC(), text}
			isRemainder := first && l.isRemainder(line)
			if l.isNew(line.timestamp) && !isRemainder {
				l.last = line
				l.writing.Store(true)
				_, err := out.Write(text)
				l.writing.Store(false)
				if err != nil {
					return err
				}
			}
		}
		if err != nil {
			return nil
		}
	}
}

// isRemainder returns true if the first line of a connection is the tail of a line that was already
// read. If the log is rotated in the middle of a line, a stream opened with Follow gets the whole
// line, but a later request gets the tail as a separate line with its own timestamp.
func (l *containerLogs) isRemainder(first logLine) bool {
	prefix, isSuffix := bytes.CutSuffix(l.last.text, first.text)
	return first.timestamp.Before(l.last.timestamp) || isSuffix && len(prefix) > 0 && string(first.text) != "\n"
}

// isNew records a line with the given timestamp, and returns true if the line has not been read
// before. Lines from stdout and stderr are not always ordered by timestamp.
func (l *containerLogs) isNew(timestamp time.Time) bool {
	if second := timestamp.Truncate(time.Second); second.After(l.sinceTime) {
		l.sinceTime, l.readCounts, l.streamCounts = second, map[time.Time]int{}, map[time.Time]int{}
	}
	l.streamCounts[timestamp]++
	if l.streamCounts[timestamp] <= l.readCounts[timestamp] {
		return false
	}
	l.readCounts[timestamp] = l.streamCounts[timestamp]
	return true
}
