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
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/component-helpers/podcontainers"
	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	api "k8s.io/kubernetes/pkg/apis/core"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func temporaryEnv(values ...string) (env []api.EnvVar) {
	for _, value := range values {
		env = append(env, api.EnvVar{Name: podcontainers.TemporaryEnvName, Value: value})
	}
	return env
}

func addContainerWithEnv(env []api.EnvVar) podtest.Tweak {
	return func(pod *api.Pod) {
		container := podtest.MakeContainer("c")
		container.Env = env
		pod.Spec.Containers = append(pod.Spec.Containers, container)
	}
}

// validateChange returns the errors of pods/dynamic for a change to the pod.
func validateChange(t *testing.T, old *api.Pod, change podtest.Tweak) field.ErrorList {
	pod := old.DeepCopy()
	change(pod)
	DynamicStrategy.PrepareForUpdate(t.Context(), pod, old)
	return DynamicStrategy.ValidateUpdate(t.Context(), pod, old)
}

func TestAddTemporaryContainer(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	const fix = `; set value to "attached" or "logged", or omit the variable`
	other := []api.EnvVar{{Name: "OTHER", Value: "true"}}
	fromLabel := &api.EnvVarSource{FieldRef: &api.ObjectFieldSelector{APIVersion: "v1", FieldPath: "metadata.labels['a']"}}
	for name, tc := range map[string]struct {
		env  []api.EnvVar
		want string
	}{
		"attached":                 {env: temporaryEnv("attached")},
		"logged":                   {env: slices.Concat(other, temporaryEnv("logged"))},
		"another variable twice":   {env: slices.Concat(other, other)},
		"an unknown value":         {slices.Concat(other, temporaryEnv("true")), `spec.containers[2].env[1].value: Invalid value: "true": is not a value of DYNAMIC_CONTAINER_TEMPORARY` + fix},
		"no value":                 {temporaryEnv(""), `spec.containers[2].env[0].value: Invalid value: "": is not a value of DYNAMIC_CONTAINER_TEMPORARY` + fix},
		"a reference in the value": {slices.Concat(other, temporaryEnv("$(OTHER)")), `spec.containers[2].env[1].value: Invalid value: "$(OTHER)": is not a value of DYNAMIC_CONTAINER_TEMPORARY` + fix},
		"valueFrom":                {[]api.EnvVar{{Name: podcontainers.TemporaryEnvName, ValueFrom: fromLabel}}, `spec.containers[2].env[0].valueFrom: Forbidden: DYNAMIC_CONTAINER_TEMPORARY must have a literal value` + fix},
		"both values":              {temporaryEnv("logged", "attached"), `spec.containers[2].env[1].name: Invalid value: "DYNAMIC_CONTAINER_TEMPORARY": is already set in env[0]; set it only once`},
		"the same value twice":     {slices.Concat(other, temporaryEnv("logged", "logged")), `spec.containers[2].env[2].name: Invalid value: "DYNAMIC_CONTAINER_TEMPORARY": is already set in env[1]; set it only once`},
	} {
		t.Run(name, func(t *testing.T) {
			updated := dynamicTestPod()
			prependCondition(updated, api.PodCondition{Type: api.DynamicallyUpdated})
			for _, old := range []*api.Pod{dynamicTestPod(), updated} {
				err := validateChange(t, old, addContainerWithEnv(tc.env)).ToAggregate()
				if tc.want == "" {
					require.NoError(t, err)
				} else {
					require.EqualError(t, err, tc.want)
				}
			}
		})
	}

	t.Run("many errors", func(t *testing.T) {
		env := slices.Repeat(temporaryEnv("logged"), 2*wantMaxErrors)
		errs := validateChange(t, dynamicTestPod(), addContainerWithEnv(env))
		require.Len(t, errs, wantMaxErrors+1)
		assert.Contains(t, errs[wantMaxErrors].Detail, "more errors are not shown")
	})
}

func TestTemporaryVariableInExistingContainer(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	featurestesting.SetDynamicVolumesDuringTest(t, true)
	const want = `spec.containers[0].env[0].name: Forbidden: the pod was created with container "a", but only an added container can have ` +
		`DYNAMIC_CONTAINER_TEMPORARY; run "kubectl dynamic remove -n default pod a" first, or create the pod without the variable`
	emptyDir := api.Volume{Name: "v", VolumeSource: api.VolumeSource{EmptyDir: &api.EmptyDirVolumeSource{}}}
	cpu := func(amount string) api.ResourceList {
		return api.ResourceList{api.ResourceCPU: resource.MustParse(amount)}
	}
	for name, tc := range map[string]struct {
		// The pod has the containers a and b, and a has the variable.
		change       podtest.Tweak
		wantRejected bool
	}{
		"add a container":          {addContainerWithEnv(nil), true},
		"remove another container": {func(pod *api.Pod) { pod.Spec.Containers = pod.Spec.Containers[:1] }, true},
		"add a volume":             {podtest.SetVolumes(emptyDir), true},
		"resize":                   {func(pod *api.Pod) { pod.Spec.Containers[1].Resources.Requests = cpu("2") }, true},
		"remove the container":     {func(pod *api.Pod) { pod.Spec.Containers = pod.Spec.Containers[1:] }, false},
		"change an image":          {func(pod *api.Pod) { pod.Spec.Containers[0].Image = "new" }, false},
	} {
		t.Run(name, func(t *testing.T) {
			// An older API server accepted any value, so a stored pod can have one that is invalid.
			for _, env := range [][]api.EnvVar{temporaryEnv("attached"), temporaryEnv("invalid", "logged")} {
				old := dynamicTestPod()
				old.Spec.Containers[0].Env = env
				old.Spec.Containers[0].Resources.Requests = cpu("1")
				old.Spec.Containers[1].Resources.Requests = cpu("1")
				old.Status.QOSClass = api.PodQOSBurstable
				err := validateChange(t, old, tc.change).ToAggregate()
				if tc.wantRejected {
					require.EqualError(t, err, want)
				} else {
					require.NoError(t, err)
				}

				prependCondition(old, api.PodCondition{Type: api.DynamicallyUpdated})
				assert.Empty(t, validateChange(t, old, tc.change), "in a pod that has the condition")
			}
		})
	}
}

func TestRemovalOfCopiedTemporaryContainers(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	old := dynamicTestPod(addContainerWithEnv(temporaryEnv("attached")))
	old.Spec.Containers[1].Env = temporaryEnv("logged")
	keep := func(count int) podtest.Tweak {
		return func(pod *api.Pod) { pod.Spec.Containers = pod.Spec.Containers[:count] }
	}

	errs := validateChange(t, old, keep(2))
	require.Len(t, errs, 1)
	assert.Contains(t, errs[0].Detail, `run "kubectl dynamic remove -n default pod b c" first`)
	assert.Empty(t, validateChange(t, old, keep(1)))
}

func TestTemporaryVariableWithoutEffect(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	pod := dynamicTestPod(podtest.SetInitContainers(podtest.MakeContainer("init")))
	pod.Spec.InitContainers[0].Env = temporaryEnv("attached")
	assert.Empty(t, validateChange(t, pod, addContainerWithEnv(nil)), "in an init container")

	pod.Spec.Containers[0].Env = temporaryEnv("invalid", "attached")
	assert.Empty(t, Strategy.Validate(t.Context(), pod), "in a new pod")
}
