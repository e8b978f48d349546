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

package images

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func TestReportSlowPulls(t *testing.T) {
	for name, tc := range map[string]struct {
		duration time.Duration
		err      error
		// otherImage is what another container of the pod has just begun to pull.
		otherImage string
		want       []string
	}{
		"a fast pull":       {duration: slowPullDelay / 2},
		"a slow pull":       {duration: time.Minute, want: []string{"true after 1s", "false after 1m0s"}},
		"a slow failure":    {duration: time.Minute, err: errors.New("not found"), want: []string{"true after 1s", "false after 1m0s"}},
		"a shared pull":     {duration: time.Minute, otherImage: "a", want: []string{"true after 1s", "false after 1m0s"}},
		"a wait for a slot": {duration: 750 * time.Millisecond, otherImage: "b", want: []string{"true after 1s", "false after 1.5s"}},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			synctest.Test(t, func(t *testing.T) {
				manager, _, _, _, _, _ := pullerTestEnv(t, pullerTestCase{}, false, nil)
				manager.(*imageManager).puller = &podLimitedPuller{limit: 1, puller: pullerFunc(func(_ context.Context, results chan<- pullResult) {
					time.Sleep(tc.duration)
					results <- pullResult{imageRef: "image", err: tc.err}
				})}
				if tc.otherImage != "" {
					go func() { assert.NoError(t, pullForPod(t.Context(), manager, "pod", tc.otherImage)) }()
					synctest.Wait()
				}
				began := time.Now()
				var got []string
				ctx := ReportSlowPulls(t.Context(), func(isPulling bool) {
					got = append(got, fmt.Sprint(isPulling, " after ", time.Since(began)))
				})

				err := pullForPod(ctx, manager, "pod", "a")
				time.Sleep(time.Hour)

				assert.Equal(t, tc.err != nil, err != nil, "error: %v", err)
				assert.Equal(t, tc.want, got)
			})
		})
	}
}
