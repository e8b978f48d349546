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

package stdio

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/remotecommand"

	"dynamic-containers/client/internal/link"
)

type executorFunc func(context.Context, remotecommand.StreamOptions) error

func (f executorFunc) Stream(options remotecommand.StreamOptions) error {
	return f(context.Background(), options)
}

func (f executorFunc) StreamWithContext(ctx context.Context, options remotecommand.StreamOptions) error {
	return f(ctx, options)
}

func (f executorFunc) dial() (remotecommand.Executor, error) { return f, nil }

// answer connects an idle holder for the given time.
func answer(ctx context.Context, holder *link.Link, options remotecommand.StreamOptions, duration time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, duration)
	defer cancel()
	go func() { _, _ = io.Copy(holder.NewWriter(), options.Stdin) }()
	for {
		select {
		case <-ctx.Done():
			return
		case <-holder.Pending():
			_, _ = options.Stdout.Write(holder.AppendFrames(nil))
		}
	}
}

func TestReconnecting(t *testing.T) {
	type attach func(context.Context, *link.Link, remotecommand.StreamOptions) error
	fails := func(context.Context, *link.Link, remotecommand.StreamOptions) error { return syscall.ECONNREFUSED }
	hangs := func(ctx context.Context, _ *link.Link, _ remotecommand.StreamOptions) error {
		<-ctx.Done()
		return ctx.Err()
	}
	// after makes a connection work for a minute first.
	after := func(then attach) attach {
		return func(ctx context.Context, holder *link.Link, options remotecommand.StreamOptions) error {
			answer(ctx, holder, options, time.Minute)
			return then(ctx, holder, options)
		}
	}
	late := func(ctx context.Context, holder *link.Link, options remotecommand.StreamOptions) error {
		time.Sleep(2 * time.Minute)
		return after(fails)(ctx, holder, options)
	}
	stranger := func(ctx context.Context, _ *link.Link, options remotecommand.StreamOptions) error {
		return after(fails)(ctx, link.NewServer(2), options)
	}
	chatters := func(ctx context.Context, _ *link.Link, options remotecommand.StreamOptions) error {
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			_, _ = io.WriteString(options.Stdout, "no frame\n")
		}
		return ctx.Err()
	}

	for name, tc := range map[string]struct {
		// connections are used in order, and the last one repeats.
		connections []attach
		checkErr    error
		isStopped   bool
		exitsAfter  time.Duration
		// wantStarts has the times of the first connections, and wantEnd that of the result, in seconds.
		wantStarts []int
		wantEnd    int
		wantErr    error
	}{
		"outage without an end": {connections: []attach{after(fails), fails}, wantStarts: []int{0, 60}, wantEnd: 360, wantErr: syscall.ECONNREFUSED},
		"silence":               {connections: []attach{after(hangs), hangs}, wantStarts: []int{0, 70, 80, 95, 115, 140, 165}, wantEnd: 370, wantErr: errSilent},
		"silence after a recovery": {
			connections: []attach{after(hangs), hangs, after(hangs), fails}, wantStarts: []int{0, 70, 80, 155}, wantEnd: 455, wantErr: errStreamClosed,
		},
		"slow first answer":  {connections: []attach{late, fails}, wantStarts: []int{0, 180}, wantEnd: 480, wantErr: errStreamClosed},
		"another holder":     {connections: []attach{after(fails), stranger}, wantStarts: []int{0, 60}, wantEnd: 60, wantErr: errOtherContainer},
		"another program":    {connections: []attach{after(fails), chatters}, wantStarts: []int{0, 60}, wantEnd: 360, wantErr: errStreamClosed},
		"check fails":        {connections: []attach{after(fails)}, checkErr: os.ErrNotExist, wantStarts: []int{0}, wantEnd: 60, wantErr: os.ErrNotExist},
		"container exits":    {connections: []attach{after(fails), hangs}, exitsAfter: 65 * time.Second, wantStarts: []int{0, 60}, wantEnd: 65},
		"caller has stopped": {connections: []attach{after(fails)}, isStopped: true, exitsAfter: 90 * time.Second, wantStarts: []int{0}, wantEnd: 90},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, holder := time.Now(), link.NewServer(1)
				seconds := func() int { return int(time.Since(began).Seconds()) }
				var mutex sync.Mutex
				var starts []int
				executor := executorFunc(func(ctx context.Context, options remotecommand.StreamOptions) error {
					mutex.Lock()
					connection := tc.connections[min(len(starts), len(tc.connections)-1)]
					starts = append(starts, seconds())
					mutex.Unlock()
					return connection(ctx, holder, options)
				})
				exited, stop := make(chan struct{}), make(chan struct{})
				if tc.exitsAfter > 0 {
					time.AfterFunc(tc.exitsAfter, func() { close(exited) })
				}
				if tc.isStopped {
					close(stop)
				}
				settings := Settings{Relay: true, StopReconnecting: stop, CheckReconnect: func(context.Context) error { return tc.checkErr }}
				s := newSession(remotecommand.StreamOptions{Stdout: io.Discard, Stderr: io.Discard}, settings, exited)
				report, _, err := s.try(t.Context(), executor.dial, confirmedByRuntime)

				// The last ping precedes a failure by up to two seconds, and each pause adds up to two.
				isAbout := func(got, want int) bool { return got >= want-3 && got <= want+3 }
				if !errors.Is(err, tc.wantErr) || report.IsIncomplete != (err == nil) || !isAbout(seconds(), tc.wantEnd) {
					t.Errorf("got %+v and error %v after %d seconds, want %v after %d", report, err, seconds(), tc.wantErr, tc.wantEnd)
				}
				time.Sleep(time.Minute)
				mutex.Lock()
				defer mutex.Unlock()
				if len(tc.connections) > 1 {
					starts = starts[:min(len(starts), len(tc.wantStarts))]
				}
				if !slices.EqualFunc(starts, tc.wantStarts, isAbout) {
					t.Errorf("got connections at %v, want %v", starts, tc.wantStarts)
				}
			})
		})
	}
}
