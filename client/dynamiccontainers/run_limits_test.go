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
	"math"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestWatchTimeLimit(t *testing.T) {
	const never = 24 * time.Hour
	for name, tc := range map[string]struct {
		cmd                      Command
		isConfirmed, isOverLimit bool
		// blocked is how long the caller's writer blocks, from the command's start.
		blocked, want time.Duration
		// outage is how long a relay is disconnected, from 95 seconds after the start.
		outage time.Duration
	}{
		"no limit":                      {want: never},
		"not confirmed":                 {cmd: Command{TimeLimit: 1500 * time.Millisecond}, want: 1500 * time.Millisecond},
		"not confirmed, blocked":        {cmd: Command{TimeLimit: time.Minute}, blocked: time.Hour, want: time.Minute},
		"confirmed":                     {cmd: Command{TimeLimit: time.Minute}, isConfirmed: true, want: 100 * time.Second},
		"own grace period":              {cmd: Command{TimeLimit: time.Minute, GracePeriod: 5 * time.Second}, isConfirmed: true, want: 75 * time.Second},
		"longer own grace period":       {cmd: Command{TimeLimit: time.Minute, GracePeriod: time.Hour}, isConfirmed: true, want: 100 * time.Second},
		"confirmed, blocked":            {cmd: Command{TimeLimit: time.Minute}, isConfirmed: true, blocked: time.Hour, want: time.Hour + 100*time.Second},
		"over the limit, blocked":       {cmd: Command{TimeLimit: time.Minute}, isConfirmed: true, isOverLimit: true, blocked: time.Hour, want: 100 * time.Second},
		"relayed, confirmation is late": {cmd: Command{TimeLimit: time.Minute}, outage: time.Minute, want: 165 * time.Second},
		"longest limit":                 {cmd: Command{TimeLimit: math.MaxInt64}, isConfirmed: true, want: never},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := &attempt{cmd: &tc.cmd, plan: &plan{isRelayed: tc.outage > 0}, pod: &v1.Pod{Spec: v1.PodSpec{TerminationGracePeriodSeconds: new(int64(30))}}}
			s := &stream{started: make(chan struct{}), overLimit: make(chan struct{})}
			s.isLimitConfirmed.Store(tc.isConfirmed)
			if tc.isOverLimit {
				close(s.overLimit)
			}
			s.writes.Add(1)
			due := a.watchTimeLimit(t.Context(), s)
			// The time before the command's start does not count.
			time.Sleep(time.Hour)
			began := time.Now()
			close(s.started)
			defer time.AfterFunc(tc.blocked+time.Millisecond, func() { s.writes.Add(-1) }).Stop()
			if tc.outage > 0 {
				begins := 95*time.Second + time.Millisecond
				time.AfterFunc(begins, func() { s.isDisconnected.Store(true) })
				defer time.AfterFunc(begins+tc.outage, func() { s.isDisconnected.Store(false) }).Stop()
			}
			select {
			case <-due:
			case <-time.After(never):
			}
			if got := time.Since(began); got != tc.want {
				t.Errorf("%s: got %v, want %v", name, got, tc.want)
			}
		})
	}
}

func TestHasHolderTimedOut(t *testing.T) {
	now := time.Now()
	for began, want := range map[time.Time]bool{now.Add(-5 * time.Minute): true, now.Add(-time.Minute): false, {}: false} {
		exit := &v1.ContainerStateTerminated{StartedAt: metav1.NewTime(began), FinishedAt: metav1.NewTime(now)}
		if got := hasHolderTimedOut(&v1.ContainerStatus{State: v1.ContainerState{Terminated: exit}}); got != want {
			t.Errorf("started at %v: got %t", began, got)
		}
	}
}
