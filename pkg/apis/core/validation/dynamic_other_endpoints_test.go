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
	"k8s.io/kubernetes/pkg/apis/core"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

// An attempt to add or remove containers through the main resource must point to pods/dynamic.
func TestContainerChangesThroughMainResource(t *testing.T) {
	rename := change("side", func(c *core.Container) { c.Name = "other" })
	addInit := podtest.SetInitContainers(podtest.MakeContainer("init"))

	tests := map[string]struct {
		update podtest.Tweak
		// wantHint is true if the error must mention pods/dynamic when the feature gate is enabled.
		wantHint bool
	}{
		"a container is added":           {add("new"), true},
		"a container is removed":         {remove("side"), true},
		"a container is renamed":         {rename, true},
		"a container is replaced":        {tweaks(remove("main"), add("new")), true},
		"an init container is added":     {addInit, false},
		"containers are reordered":       {reverse, false},
		"an environment variable is set": {change("main", env("A", cpuOf("main"))), false},
	}
	for name, tc := range tests {
		for _, enabled := range []bool{true, false} {
			t.Run(name+map[bool]string{true: "/gate enabled", false: "/gate disabled"}[enabled], func(t *testing.T) {
				featurestesting.SetDynamicContainersDuringTest(t, enabled)
				errs := ValidatePodUpdate(runningPod(tc.update), runningPod(), PodValidationOptions{})
				if len(errs) == 0 {
					t.Fatal("want an error, got none")
				}
				hint := slices.ContainsFunc(errs, func(err *field.Error) bool {
					return err.Type == field.ErrorTypeForbidden && err.Field == "spec.containers" &&
						strings.Contains(err.Detail, "may not add or remove containers; ") &&
						strings.Contains(err.Detail, "pods/dynamic") && strings.Contains(err.Detail, "--subresource=dynamic")
				})
				if want := enabled && tc.wantHint; hint != want {
					t.Errorf("want an error that mentions pods/dynamic: %v, got: %v", want, errs.ToAggregate())
				}
			})
		}
	}
}

// A JSON merge patch with one container replaces the others. With pods/dynamic, it would succeed.
func TestAdviceNamesRemovedContainers(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	errs := ValidatePodUpdate(runningPod(remove("main"), remove("side"), add("new")), runningPod(), PodValidationOptions{})
	if want := `this update would remove "main", "side", which cannot be undone`; len(errs) != 1 || !strings.Contains(errs[0].Detail, want) {
		t.Errorf("got %v, want an error with %q", errs, want)
	}
}

// An ephemeral container must not reuse the name of a removed container that may still be running.
func TestAddedEphemeralContainerNames(t *testing.T) {
	for name, tc := range map[string]struct {
		isDynamicallyUpdated bool
		name                 string
		want                 []string
	}{
		"an unused name":                      {true, "debugger", nil},
		"the name of a removed container":     {true, "gone", []string{"spec.ephemeralContainers[0].name"}},
		"the name of a status in a plain pod": {false, "gone", nil},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			oldPod := runningPod(dynamicallyUpdated(tc.isDynamicallyUpdated))
			oldPod.Status.ContainerStatuses = append(oldPod.Status.ContainerStatuses, core.ContainerStatus{Name: "gone"})
			newPod := oldPod.DeepCopy()
			ctr := debugger("")
			ctr.Name = tc.name
			newPod.Spec.EphemeralContainers = []core.EphemeralContainer{ctr}
			var got []string
			for _, err := range ValidatePodEphemeralContainersUpdate(newPod, oldPod, PodValidationOptions{}) {
				got = append(got, err.Field)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("unexpected fields in error (-want +got):\n%s", diff)
			}

			// An existing ephemeral container remains valid.
			if errs := ValidatePodEphemeralContainersUpdate(newPod, newPod, PodValidationOptions{}); len(errs) > 0 {
				t.Errorf("unexpected errors without a change: %v", errs)
			}
		})
	}
}

// A removed container that never reported its resources must not block resizing other containers.
func TestResizeWhileRemovedContainerRuns(t *testing.T) {
	for name, isDynamicallyUpdated := range map[string]bool{"dynamically updated pod": true, "plain pod": false} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			oldPod := runningPod(dynamicallyUpdated(isDynamicallyUpdated), change("main", requests("cpu=1")), withTerminatingContainer)
			oldPod.Status.QOSClass = core.PodQOSBurstable
			newPod := oldPod.DeepCopy()
			change("main", requests("cpu=2"))(newPod)
			errs := ValidatePodResize(newPod, oldPod, PodValidationOptions{})
			if isValid := len(errs) == 0; isValid != isDynamicallyUpdated {
				t.Errorf("unexpected errors: %v", errs)
			}
		})
	}
}
