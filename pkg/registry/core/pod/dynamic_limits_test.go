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
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/registry/rest"
	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	api "k8s.io/kubernetes/pkg/apis/core"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

// wantMaxErrors is the documented number of errors in a response.
const wantMaxErrors = 100

func validateAddition(t *testing.T, old *api.Pod, count int, tweak podtest.TweakContainer) field.ErrorList {
	pod := old.DeepCopy()
	for i := range count {
		pod.Spec.Containers = append(pod.Spec.Containers, podtest.MakeContainer(fmt.Sprint("added-", i), tweak))
	}
	DynamicStrategy.PrepareForUpdate(t.Context(), pod, old)
	return DynamicStrategy.ValidateUpdate(t.Context(), pod, old)
}

func withMounts(count int, volume string, readOnly bool) podtest.TweakContainer {
	return func(c *api.Container) {
		for i := range count {
			c.VolumeMounts = append(c.VolumeMounts, api.VolumeMount{Name: volume, MountPath: fmt.Sprint("/", i), ReadOnly: readOnly})
		}
	}
}

func TestRuntimeAnnotationsSize(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	volume := strings.Repeat("v", 63)
	hook := func(character string, count int) podtest.TweakContainer {
		return podtest.SetContainerLifecycle(api.Lifecycle{PreStop: &api.LifecycleHandler{Exec: &api.ExecAction{Command: []string{strings.Repeat(character, count)}}}})
	}
	ports := func(count int32) podtest.TweakContainer {
		return func(c *api.Container) {
			for i := range count {
				c.Ports = append(c.Ports, api.ContainerPort{ContainerPort: 1000 + i, Protocol: api.ProtocolTCP})
			}
		}
	}
	const largestHook = 16*1024 - len(`{"exec":{"command":[""]}}`) - len("/dev/termination-log")
	for name, tc := range map[string]struct {
		tweak     podtest.TweakContainer
		wantField string
	}{
		"largest hook":             {hook("x", largestHook), ""},
		"too large a hook":         {hook("x", largestHook+1), "lifecycle.preStop"},
		"hook that JSON escapes":   {hook("<", 3000), "lifecycle.preStop"},
		"400 ports":                {ports(400), ""},
		"500 ports":                {ports(500), "ports"},
		"long message path":        {func(c *api.Container) { c.TerminationMessagePath = strings.Repeat("/x", 9000) }, "terminationMessagePath"},
		"250 mounts":               {withMounts(250, volume, false), ""},
		"260 mounts":               {withMounts(260, volume, false), "volumeMounts"},
		"the fields share a limit": {func(c *api.Container) { hook("x", 8000)(c); ports(300)(c) }, "ports"},
	} {
		t.Run(name, func(t *testing.T) {
			// An existing container can exceed the limit.
			old := dynamicTestPod(podtest.SetVolumes(podtest.MakeEmptyVolume(volume)))
			hook("x", 100_000)(&old.Spec.Containers[0])
			errs := validateAddition(t, old, 1, tc.tweak)
			if tc.wantField == "" {
				assert.Empty(t, errs)
				return
			}
			require.Len(t, errs, 1)
			assert.Equal(t, "spec.containers[2]."+tc.wantField, errs[0].Field)
			assert.Contains(t, errs[0].Detail, "allows at most 16384")
		})
	}
}

func TestSizeLimitCountsWhatStatusesRepeat(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	// Each status needs 6,000 bytes for these groups, so 65 statuses fit.
	groups := podtest.SetSecurityContext(&api.PodSecurityContext{SupplementalGroups: slices.Repeat([]int64{1 << 30}, 1000)})
	terminating := func(pod *api.Pod) {
		groups(pod)
		for i := range 40 {
			pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, api.ContainerStatus{Name: fmt.Sprint("removed-", i)})
		}
	}
	claims := podtest.SetResourceClaims(api.PodResourceClaim{Name: "a", ResourceClaimName: new("a")}, api.PodResourceClaim{Name: "b", ResourceClaimName: new("b")})
	plain := func(*api.Container) {}
	for name, tc := range map[string]struct {
		pod           podtest.Tweak
		container     podtest.TweakContainer
		fits, tooMany int
	}{
		"supplemental groups":              {groups, plain, 50, 54},
		"groups of terminating containers": {terminating, plain, 10, 14},
		"resource claims":                  {claims, func(c *api.Container) { c.Resources.Claims = []api.ResourceClaim{{Name: "a"}, {Name: "b"}} }, 150, 200},
		"read-only mounts":                 {podtest.SetVolumes(podtest.MakeEmptyVolume("v")), withMounts(1000, "v", true), 10, 18},
	} {
		t.Run(name, func(t *testing.T) {
			old := dynamicTestPod(tc.pod)
			assert.Empty(t, validateAddition(t, old, tc.fits, tc.container))
			assert.ErrorContains(t, validateAddition(t, old, tc.tooMany, tc.container).ToAggregate(), "to report the supplementalGroups, volumeMounts and resource claims")
		})
	}

	t.Run("a pod above the limit can remove a container", func(t *testing.T) {
		old := dynamicTestPod(podtest.SetSecurityContext(&api.PodSecurityContext{SupplementalGroups: slices.Repeat([]int64{1 << 30}, 10_000)}))
		pod := old.DeepCopy()
		pod.Spec.Containers = pod.Spec.Containers[:1]
		DynamicStrategy.PrepareForUpdate(t.Context(), pod, old)
		assert.Empty(t, DynamicStrategy.ValidateUpdate(t.Context(), pod, old))
	})
}

func TestErrorsAreLimited(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	const count = 250
	annotate := func(pod *api.Pod, name string) {
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, "discard.dynamic-containers/"+name, "yes")
	}
	for name, tc := range map[string]struct {
		strategy rest.RESTUpdateStrategy
		// addError makes the update invalid, given the name of a removed container.
		addError func(pod *api.Pod, name string)
	}{
		"discard annotations in pods":         {Strategy, annotate},
		"discard annotations in pods/status":  {StatusStrategy, annotate},
		"discard annotations in pods/dynamic": {DynamicStrategy, annotate},
		"volume statuses": {StatusStrategy, func(pod *api.Pod, name string) {
			pod.Status.VolumeStatuses = append(pod.Status.VolumeStatuses, api.PodVolumeStatus{Name: name, HostPhase: "invalid"})
		}},
		"names of ephemeral containers": {EphemeralContainersStrategy, func(pod *api.Pod, name string) {
			pod.Spec.EphemeralContainers = append(pod.Spec.EphemeralContainers, api.EphemeralContainer{EphemeralContainerCommon: api.EphemeralContainerCommon(podtest.MakeContainer(name))})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			old := dynamicTestPod()
			prependCondition(old, api.PodCondition{Type: api.DynamicallyUpdated, Status: api.ConditionTrue})
			for i := range count {
				old.Status.ContainerStatuses = append(old.Status.ContainerStatuses, api.ContainerStatus{Name: fmt.Sprint("removed-", i)})
			}
			pod := old.DeepCopy()
			for i := range count {
				tc.addError(pod, fmt.Sprint("removed-", i))
			}
			errs := tc.strategy.ValidateUpdate(t.Context(), pod, old)
			require.Len(t, errs, wantMaxErrors+1)
			assert.Equal(t, "150 more errors are not shown", errs[wantMaxErrors].Detail)
		})
	}
}
