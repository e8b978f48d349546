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
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"dynamic-containers/client/internal/stdio"
)

func TestResult(t *testing.T) {
	var (
		failed      = &ExitStatus{Code: 3, Reason: "OOMKilled"}
		lost        = errors.New("lost")
		deleted     = apierrors.NewNotFound(v1.Resource("pods"), "p")
		evicted     = &Failure{Explanation: "evicted"}
		interrupted = &Failure{Explanation: "stopped", reason: reasonInterrupted}
		notPulled   = &Failure{Explanation: "no such image", reason: "ErrImagePull"}
		notMounted  = &Failure{Explanation: "cannot mount", reason: reasonStartError}
		notFound    = &Failure{Explanation: `exec: "/x": no such file`, reason: "RunContainerError"}
	)
	for name, tc := range map[string]struct {
		seen observation
		// want has the exit code, the type of the error or else the obstacle, and a part of the message.
		want, wantMessage string
	}{
		"success in the marker":  {observation{markerCode: new(0)}, "0 <nil>", ""},
		"failure in the marker":  {observation{markerCode: new(2)}, "2 ExitError", "exit code 2: Error"},
		"failure in the status":  {observation{status: failed}, "3 ExitError", "OOMKilled"},
		"lost stream":            {observation{status: &ExitStatus{}, streamErr: lost}, "none StreamError", "lost"},
		"incomplete success":     {observation{status: &ExitStatus{}, isIncomplete: true}, "none StreamError", "output may be missing"},
		"incomplete, marker":     {observation{markerCode: new(0), isIncomplete: true}, "none StreamError", "output may be missing"},
		"incomplete failure":     {observation{status: failed, isIncomplete: true}, "3 ExitError", "OOMKilled"},
		"eviction":               {observation{markerCode: new(0), stopErr: evicted, streamErr: lost}, "none Failure", "evicted"},
		"canceled, and kept":     {observation{cancellation: context.Canceled}, "none errorString", "canceled"},
		"canceled, and stopped":  {observation{cancellation: context.Canceled, isStopped: true, hasTerminated: true, status: failed}, "3 wrapError", "was stopped: context canceled"},
		"limit, not terminated":  {observation{cancellation: ErrTimeLimit, isStopped: true}, "none wrapError", "w may still be running: the command exceeded"},
		"signal, then a success": {observation{isSignaled: true, status: &ExitStatus{}}, "none Failure", "stopped by a signal"},
		"signal, then a failure": {observation{isSignaled: true, status: &ExitStatus{Code: 143}}, "none Failure", "stopped by a signal"},
		"stop in an outage":      {observation{isDisconnected: true, stopErr: interrupted}, "none Failure", "may have completed"},
		"signal of an eviction":  {observation{isSignaled: true, stopErr: evicted}, "none Failure", "evicted"},
		"canceled, output lost":  {observation{cancellation: context.Canceled, isStopped: true, streamErr: lost}, "none joinError", "lost"},
		"canceled, not released": {observation{cancellation: context.Canceled, isStopped: true, streamErr: lost, isUnreleased: true}, "none wrapError", "canceled"},

		"not held, failed pull":     {observation{startErr: notPulled}, "none StartError", "no such image"},
		"not held, missing command": {observation{startErr: notFound}, "none StartError", "no such file"},
		"not held, timeout":         {observation{startErr: context.DeadlineExceeded}, "none wrapError", "may have started"},
		"held, failed pull":         {observation{holder: stdio.Shell, startErr: notPulled}, "none StartError", "no such image"},
		"held, timeout":             {observation{holder: stdio.Shell, startErr: context.DeadlineExceeded}, "none StartError", "deadline"},
		"held, missing shell":       {observation{holder: stdio.Shell, startErr: notFound}, "none holder unusable", "/bin/sh"},
		"held, canceled":            {observation{holder: stdio.Shell, startErr: notFound, cancellation: context.Canceled}, "none StartError", ""},

		"cannot attach":               {observation{holder: stdio.Shell, isUnreleased: true, streamErr: lost}, "none exact impossible", "lost"},
		"stopped without an attach":   {observation{holder: stdio.Shell, isUnreleased: true, streamErr: lost, stopErr: interrupted, attachTime: 25 * time.Second}, "none exact impossible", "lost"},
		"late for the kubelet":        {observation{holder: stdio.Program, isUnreleased: true, streamErr: lost, stopErr: interrupted}, "none StartError", "before this client had attached"},
		"late for the holder":         {observation{holder: stdio.Program, isUnreleased: true, streamErr: lost, status: &ExitStatus{Code: 125}, hasHolderTimedOut: true}, "none StartError", "before this client had attached"},
		"attach never answers":        {observation{holder: stdio.Program, isUnreleased: true, streamErr: lost, status: &ExitStatus{Code: 125}, hasHolderTimedOut: true, attachTime: 5 * time.Minute}, "none exact impossible", "lost"},
		"stopped by the runtime":      {observation{holder: stdio.Program, isUnreleased: true, streamErr: lost, status: &ExitStatus{Code: 143}}, "none StartError", "stopped before the command"},
		"evicted before the attach":   {observation{holder: stdio.Shell, isUnreleased: true, streamErr: lost, stopErr: evicted}, "none StartError", "evicted"},
		"deleted before the attach":   {observation{holder: stdio.Shell, isUnreleased: true, streamErr: lost, stopErr: deleted}, "none StartError", "not found"},
		"completed before the attach": {observation{holder: stdio.Program, isUnreleased: true, streamErr: lost, stopErr: interrupted, hasPodCompleted: true}, "none StartError", "pod completed"},

		"program does not start":   {observation{holder: stdio.Program, startErr: notMounted}, "none StartError", "mount"},
		"program is missing":       {observation{holder: stdio.Program, startErr: &Failure{Explanation: "no /dev/kubelet-hold", reason: reasonStartError}}, "none holder unusable", "kubelet-hold"},
		"program is out of memory": {observation{holder: stdio.Program, isUnreleased: true, streamErr: lost, status: failed}, "none StartError", "memory limit"},
		"script does not start":    {observation{holder: stdio.Shell, startErr: notMounted}, "none StartError", "mount"},
		"program, failed pull":     {observation{holder: stdio.Program, startErr: notPulled}, "none StartError", "no such image"},
		"program, removed":         {observation{holder: stdio.Program, startErr: &Failure{Explanation: "no longer in the pod spec"}}, "none StartError", "no longer"},
		"program has no relay":     {observation{holder: stdio.Program, isUnreleased: true, streamErr: stdio.ErrNoRelay}, "none relay unavailable", "relay"},
		"program exits":            {observation{holder: stdio.Program, isUnreleased: true, streamErr: lost, status: &ExitStatus{Code: 2}}, "none holder unusable", "GODEBUG"},
		"script exits":             {observation{holder: stdio.Shell, isUnreleased: true, streamErr: lost, status: &ExitStatus{Code: 127}}, "none holder unusable", "mkfifo"},
	} {
		t.Run(name, func(t *testing.T) {
			tc.seen.container = &v1.Container{Name: "w", TerminationMessagePath: v1.TerminationMessagePathDefault, TerminationMessagePolicy: v1.TerminationMessageReadFile}
			result := tc.seen.result()
			code, kind := "none", fmt.Sprintf("%T", result.err)
			if result.exit != nil {
				code = fmt.Sprint(result.exit.Code)
			}
			if kind = kind[strings.Index(kind, ".")+1:]; result.obstacle != "" {
				kind = string(result.obstacle)
			}
			if got := code + " " + kind; got != tc.want || !strings.Contains(fmt.Sprint(result.err), tc.wantMessage) {
				t.Errorf("got %s and the message %q, want %s and %q", got, result.err, tc.want, tc.wantMessage)
			}
		})
	}
}
