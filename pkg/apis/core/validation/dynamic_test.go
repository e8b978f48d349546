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

package validation

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"k8s.io/apimachinery/pkg/util/validation/field"
	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	"k8s.io/kubernetes/pkg/capabilities"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

// dynamicUpdate is a test case for an update to pods/dynamic.
type dynamicUpdate struct {
	// opts modifies the validation options for the old pod.
	opts func(*PodValidationOptions)
	// old builds the old pod from runningPod. update builds the new pod from the old pod.
	old, update podtest.Tweak
	// wantErrs are the expected error prefixes, in any order. It is empty if the update is valid.
	wantErrs []string
}

func runDynamicUpdates(t *testing.T, tests map[string]dynamicUpdate) {
	capabilities.ResetForTest()
	capabilities.Initialize(capabilities.Capabilities{AllowPrivileged: true})
	t.Cleanup(capabilities.ResetForTest)
	for name, tc := range tests {
		t.Run(name, tc.run)
	}
}

func (tc dynamicUpdate) run(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	oldPod := runningPod()
	if tc.old != nil {
		tc.old(oldPod)
	}
	newPod := oldPod.DeepCopy()
	if tc.update != nil {
		tc.update(newPod)
	}
	before := newPod.DeepCopy()

	addedOpts := PodValidationOptions{
		AllowSidecarResizePolicy:                       true,
		PodLevelResourcesEnabled:                       true,
		InPlacePodLevelResourcesVerticalScalingEnabled: true,
	}
	opts := addedOpts
	if tc.opts != nil {
		tc.opts(&opts)
	}
	errs := ValidatePodDynamicUpdate(newPod, oldPod, opts, addedOpts)

	slices.Sort(tc.wantErrs)
	slices.SortFunc(errs, func(a, b *field.Error) int { return strings.Compare(a.Error(), b.Error()) })
	expectErrors(t, tc.wantErrs, errs)
	if diff := cmp.Diff(before, newPod); diff != "" {
		t.Errorf("validation changed the pod (-before +after):\n%s", diff)
	}
}

// expectErrors checks that each error starts with the corresponding entry in want.
func expectErrors(t *testing.T, want []string, errs field.ErrorList) {
	t.Helper()
	var got []string
	for i, err := range errs {
		message := err.Error()
		if i < len(want) && strings.HasPrefix(message, want[i]) {
			message = want[i]
		}
		got = append(got, message)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("unexpected errors (-want +got):\n%s", diff)
	}
}

func TestValidatePodDynamicUpdate(t *testing.T) {
	runDynamicUpdates(t, map[string]dynamicUpdate{
		"nothing changes":                 {},
		"a container is added at the end": {update: add("new")},
		"a container is added in front":   {update: addInFront("new")},
		"the first container is removed":  {update: remove("main")},
		"containers are added, removed, changed and reordered at once": {
			update: tweaks(remove("main"), change("side", image("other")), addInFront("a"), add("b")),
		},
		"containers are only reordered":                         {update: reverse},
		"containers are reordered in a pod that is not running": {old: pending, update: reverse},
	})
}
