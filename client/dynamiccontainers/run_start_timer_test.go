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
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
)

func TestStartTimer(t *testing.T) {
	const creating = "ContainerCreating"
	for name, tc := range map[string]struct {
		excludesPull bool
		// reasons has the waiting reason for each period of 25 seconds. The last one stays.
		reasons []string
		want    time.Duration
	}{
		"no pull":           {excludesPull: true, reasons: []string{creating}, want: 60 * time.Second},
		"the pull counts":   {reasons: []string{reasonPullingImage}, want: 60 * time.Second},
		"a long pull":       {excludesPull: true, reasons: []string{creating, reasonPullingImage, reasonPullingImage, reasonPullingImage, creating}, want: 135 * time.Second},
		"two images' pulls": {excludesPull: true, reasons: []string{reasonPullingImage, creating, reasonPullingImage, creating}, want: 110 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				ctx, timer := withStartTimer(t.Context(), &Command{StartTimeout: time.Minute, StartTimeoutExcludesPull: tc.excludesPull})
				defer timer.stop()
				for _, reason := range tc.reasons {
					timer.observe(&v1.Pod{Status: v1.PodStatus{ContainerStatuses: []v1.ContainerStatus{{Name: "w", State: waiting(reason)}}}}, "w")
					time.Sleep(25 * time.Second)
				}
				<-ctx.Done()
				if got := time.Since(began); got != tc.want || !errors.Is(context.Cause(ctx), ErrStartTimeout) {
					t.Errorf("got %v after %v, want a timeout after %v", context.Cause(ctx), got, tc.want)
				}
			})
		})
	}
}
