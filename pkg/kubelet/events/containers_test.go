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

package events

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/record"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func TestWarningsAreRateLimitedPerContainer(t *testing.T) {
	for name, enabled := range map[string]bool{"gate enabled": true, "gate disabled": false} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, enabled)
			correlator := record.NewEventCorrelatorWithOptions(CorrelatorOptions())
			isDropped := func(eventType, reason, fieldPath string) bool {
				result, err := correlator.EventCorrelate(&v1.Event{
					InvolvedObject: v1.ObjectReference{Kind: "Pod", Name: "p", FieldPath: fieldPath}, Type: eventType, Reason: reason, Message: reason,
				})
				require.NoError(t, err)
				return result.Skip
			}
			for i := range 30 {
				isDropped(v1.EventTypeWarning, fmt.Sprint(BackOffStartContainer, i), "spec.containers{a}")
				isDropped(v1.EventTypeNormal, fmt.Sprint(StartedContainer, i), "spec.containers{a}")
			}

			assert.True(t, isDropped(v1.EventTypeWarning, BackOffStartContainer, "spec.containers{a}"))
			assert.Equal(t, !enabled, isDropped(v1.EventTypeWarning, FailedToPullImage, "spec.containers{b}"), "warning about another container dropped")
			assert.Equal(t, !enabled, isDropped(v1.EventTypeWarning, ResizeDeferred, ""), "warning about the pod dropped")
			assert.True(t, isDropped(v1.EventTypeNormal, StartedContainer, "spec.containers{b}"), "normal events should still be rate-limited per pod")
		})
	}
}
