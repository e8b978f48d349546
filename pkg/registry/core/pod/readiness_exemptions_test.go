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

package pod

import (
	"testing"

	"github.com/stretchr/testify/assert"

	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	api "k8s.io/kubernetes/pkg/apis/core"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func TestDynamicStrategyReadinessExemptions(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	exempt := func(name, value string) map[string]string {
		return map[string]string{"readiness-exempt.dynamic-containers/" + name: value}
	}
	for name, tc := range map[string]struct {
		// The old pod has the containers a and b.
		containers             []string
		old, new, want         map[string]string
		wantError, wantWarning bool
	}{
		"set with an addition":      {containers: []string{"a", "b", "c"}, new: exempt("c", "true"), want: exempt("c", "true")},
		"set too late":              {containers: []string{"a", "b", "c"}, new: exempt("b", "true"), want: exempt("b", "true"), wantWarning: true},
		"invalid value":             {containers: []string{"a", "b", "c"}, new: exempt("c", "yes"), want: exempt("c", "yes"), wantError: true},
		"invalid value from before": {containers: []string{"a", "b", "c"}, old: exempt("b", "yes"), new: exempt("b", "yes"), want: exempt("b", "yes")},
		"container is removed":      {containers: []string{"a"}, old: exempt("b", "true"), new: exempt("b", "true"), want: map[string]string{}},
	} {
		t.Run(name, func(t *testing.T) {
			var containers []api.Container
			for _, name := range tc.containers {
				containers = append(containers, podtest.MakeContainer(name))
			}
			old := dynamicTestPod(podtest.SetAnnotations(tc.old))
			pod := dynamicTestPod(podtest.SetAnnotations(tc.new), podtest.SetContainers(containers...))
			DynamicStrategy.PrepareForUpdate(t.Context(), pod, old)
			assert.Equal(t, tc.want, pod.Annotations)
			errs := DynamicStrategy.ValidateUpdate(t.Context(), pod, old)
			warnings := DynamicStrategy.WarningsOnUpdate(t.Context(), pod, old)
			assert.Equal(t, tc.wantError, len(errs) > 0, "errors: %v", errs)
			assert.Equal(t, tc.wantWarning, len(warnings) > 0, "warnings: %v", warnings)
		})
	}
}

func TestReadinessExemptionsOnCreate(t *testing.T) {
	for name, tc := range map[string]struct {
		// The pod has the containers a and b.
		exempt       string
		gateDisabled bool
		wantWarning  bool
	}{
		"container of the new pod":      {exempt: "b", wantWarning: true},
		"container that is added later": {exempt: "c"},
		"feature gate is disabled":      {exempt: "b", gateDisabled: true},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, !tc.gateDisabled)
			pod := dynamicTestPod(podtest.SetAnnotations(map[string]string{"readiness-exempt.dynamic-containers/" + tc.exempt: "true"}))
			warnings := Strategy.WarningsOnCreate(t.Context(), pod)
			assert.Equal(t, tc.wantWarning, len(warnings) > 0, "warnings: %v", warnings)
		})
	}
}
