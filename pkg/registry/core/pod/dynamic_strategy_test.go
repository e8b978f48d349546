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
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/features"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/utils/ptr"
)

// dynamicTestPod returns a running pod to which containers can be added.
func dynamicTestPod(tweaks ...podtest.Tweak) *api.Pod {
	pod := podtest.MakePod("pod",
		podtest.SetResourceVersion("1"),
		podtest.SetGeneration(3),
		podtest.SetNodeName("node"),
		podtest.SetContainers(podtest.MakeContainer("a"), podtest.MakeContainer("b")),
		podtest.SetStatus(api.PodStatus{
			Phase:             api.PodRunning,
			Conditions:        []api.PodCondition{{Type: api.PodInitialized, Status: api.ConditionTrue}},
			ContainerStatuses: []api.ContainerStatus{{Name: "a"}, {Name: "b"}},
		}))
	for _, tweak := range tweaks {
		tweak(pod)
	}
	return pod
}

func TestDynamicStrategyPrepareForUpdate(t *testing.T) {
	requests := func(cpu, memory string) api.ResourceRequirements {
		list := api.ResourceList{}
		for name, value := range map[api.ResourceName]string{api.ResourceCPU: cpu, api.ResourceMemory: memory} {
			if value != "" {
				list[name] = resource.MustParse(value)
			}
		}
		return api.ResourceRequirements{Requests: list}
	}
	ctrA := podtest.MakeContainer("a")
	ctrB := podtest.MakeContainer("b")
	ctrC := podtest.MakeContainer("c")
	setMetadata := func(value string) podtest.Tweak {
		return func(pod *api.Pod) {
			pod.Finalizers = []string{"example.com/" + value}
			pod.OwnerReferences = []metav1.OwnerReference{{Name: value}}
			pod.Annotations = map[string]string{api.LastAppliedConfigAnnotation: value}
		}
	}
	setAppArmorOfA := func(profile string) podtest.Tweak {
		return podtest.SetAnnotations(map[string]string{api.DeprecatedAppArmorAnnotationKeyPrefix + "a": profile})
	}
	tests := map[string]struct {
		old    []podtest.Tweak
		update podtest.Tweak
		// want turns a copy of the old pod into the expected pod.
		want podtest.Tweak
	}{
		"nothing changes": {
			update: func(pod *api.Pod) {},
			want:   func(pod *api.Pod) {},
		},
		"adding a container bumps the generation": {
			update: podtest.SetContainers(ctrA, ctrB, ctrC),
			want: func(pod *api.Pod) {
				pod.Generation = 4
				pod.Spec.Containers = []api.Container{ctrA, ctrB, ctrC}
			},
		},
		"removing a container bumps the generation": {
			update: podtest.SetContainers(ctrB),
			want: func(pod *api.Pod) {
				pod.Generation = 4
				pod.Spec.Containers = []api.Container{ctrB}
			},
		},
		"labels and annotations change and do not bump the generation": {
			update: func(pod *api.Pod) {
				pod.Labels = map[string]string{"l": "1"}
				pod.Annotations = map[string]string{"a": "1"}
			},
			want: func(pod *api.Pod) {
				pod.Labels = map[string]string{"l": "1"}
				pod.Annotations = map[string]string{"a": "1"}
			},
		},
		"the status is reset": {
			update: podtest.SetStatus(api.PodStatus{Phase: api.PodFailed}),
			want:   func(pod *api.Pod) {},
		},
		"finalizers, owner references and the last-applied annotation are written": {
			old:    []podtest.Tweak{setMetadata("old")},
			update: setMetadata("new"),
			want:   setMetadata("new"),
		},
		"a changed AppArmor annotation of a removed container is left for validation to reject": {
			old: []podtest.Tweak{setAppArmorOfA(api.DeprecatedAppArmorAnnotationValueRuntimeDefault)},
			update: func(pod *api.Pod) {
				pod.Spec.Containers = []api.Container{ctrB}
				setAppArmorOfA(api.DeprecatedAppArmorAnnotationValueUnconfined)(pod)
			},
			want: func(pod *api.Pod) {
				pod.Generation = 4
				pod.Spec.Containers = []api.Container{ctrB}
				setAppArmorOfA(api.DeprecatedAppArmorAnnotationValueUnconfined)(pod)
			},
		},
		"the AppArmor annotation of a removed container is dropped": {
			old: []podtest.Tweak{podtest.SetAnnotations(map[string]string{
				api.DeprecatedAppArmorAnnotationKeyPrefix + "a": api.DeprecatedAppArmorAnnotationValueUnconfined,
				api.DeprecatedAppArmorAnnotationKeyPrefix + "b": api.DeprecatedAppArmorAnnotationValueUnconfined,
				"keep": "me",
			})},
			update: podtest.SetContainers(ctrB),
			want: func(pod *api.Pod) {
				pod.Generation = 4
				pod.Spec.Containers = []api.Container{ctrB}
				delete(pod.Annotations, api.DeprecatedAppArmorAnnotationKeyPrefix+"a")
			},
		},
		"pod-level resources that an old client dropped are preserved": {
			old: []podtest.Tweak{podtest.SetPodResources(&api.ResourceRequirements{
				Requests: podtest.MakeResourceRequirements(map[string]string{"cpu": "1"}, nil).Requests,
			})},
			update: func(pod *api.Pod) {
				pod.Spec.Resources = nil
				pod.Spec.Containers = []api.Container{ctrA}
			},
			want: func(pod *api.Pod) {
				pod.Generation = 4
				pod.Spec.Containers = []api.Container{ctrA}
			},
		},
		"unchanged pod-level resources get no defaults from containers": {
			old: []podtest.Tweak{podtest.SetPodResources(&api.ResourceRequirements{Requests: requests("1", "").Requests})},
			update: func(pod *api.Pod) {
				pod.Spec.Containers = []api.Container{ctrA, podtest.MakeContainer("c", podtest.SetContainerResources(requests("", "64Mi")))}
			},
			want: func(pod *api.Pod) {
				pod.Generation = 4
				pod.Spec.Containers = []api.Container{ctrA, podtest.MakeContainer("c", podtest.SetContainerResources(requests("", "64Mi")))}
			},
		},
		"a resized container gives pod-level resources their defaults": {
			old:    []podtest.Tweak{podtest.SetPodResources(&api.ResourceRequirements{Requests: requests("1", "").Requests})},
			update: func(pod *api.Pod) { pod.Spec.Containers[0].Resources = requests("", "64Mi") },
			want: func(pod *api.Pod) {
				pod.Generation = 4
				pod.Spec.Containers[0].Resources = requests("", "64Mi")
				pod.Spec.Resources.Requests = requests("1", "64Mi").Requests
			},
		},
		"changed pod-level resources get defaults": {
			old: []podtest.Tweak{
				podtest.SetPodResources(&api.ResourceRequirements{Requests: requests("1", "").Requests}),
				podtest.SetContainers(podtest.MakeContainer("a", podtest.SetContainerResources(requests("", "64Mi")))),
			},
			update: func(pod *api.Pod) { pod.Spec.Resources.Requests = requests("2", "").Requests },
			want: func(pod *api.Pod) {
				pod.Generation = 4
				pod.Spec.Resources.Requests = requests("2", "64Mi").Requests
			},
		},
		"a field behind a disabled gate is dropped from an added container, even if another container has it": {
			old: []podtest.Tweak{podtest.SetContainers(podtest.MakeContainer("a", podtest.SetContainerRestartPolicy(api.ContainerRestartPolicyNever)))},
			update: func(pod *api.Pod) {
				pod.Spec.Containers = append(pod.Spec.Containers, podtest.MakeContainer("c", podtest.SetContainerRestartPolicy(api.ContainerRestartPolicyNever)))
			},
			want: func(pod *api.Pod) {
				pod.Generation = 4
				pod.Spec.Containers = append(pod.Spec.Containers, ctrC)
			},
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			featuregatetesting.SetFeatureGatesDuringTest(t, utilfeature.DefaultFeatureGate, featuregatetesting.FeatureOverrides{
				// ContainerRestartRules gates the restart policy of regular containers.
				// RestartAllContainersOnContainerExits depends on that gate.
				features.RestartAllContainersOnContainerExits: false,
				features.ContainerRestartRules:                false,
			})
			oldPod := dynamicTestPod(test.old...)
			// The condition has its own tests.
			prependCondition(oldPod, api.PodCondition{Type: api.DynamicallyUpdated, Status: api.ConditionTrue})
			newPod := oldPod.DeepCopy()
			want := oldPod.DeepCopy()
			test.update(newPod)
			test.want(want)
			unchanged := oldPod.DeepCopy()

			DynamicStrategy.PrepareForUpdate(t.Context(), newPod, oldPod)

			if diff := cmp.Diff(want, newPod); diff != "" {
				t.Errorf("unexpected pod (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(unchanged, oldPod); diff != "" {
				t.Errorf("the old pod was modified (-want +got):\n%s", diff)
			}
		})
	}
}

func TestDynamicStrategyValidateUpdate(t *testing.T) {
	ctrA := podtest.MakeContainer("a")
	ctrB := podtest.MakeContainer("b")
	ctrC := podtest.MakeContainer("c")
	sysAdminWithoutEscalation := &api.SecurityContext{
		AllowPrivilegeEscalation: ptr.To(false),
		Capabilities:             &api.Capabilities{Add: []api.Capability{"CAP_SYS_ADMIN"}},
	}
	tests := map[string]struct {
		disabled bool
		old      podtest.Tweak
		update   podtest.Tweak
		// wantErrs are the field paths of the expected errors.
		wantErrs []string
	}{
		"containers are added and removed": {update: podtest.SetContainers(ctrC, ctrB)},
		"containers are only reordered":    {update: podtest.SetContainers(ctrB, ctrA)},
		"the gate is disabled": {
			disabled: true,
			update:   podtest.SetContainers(ctrA, ctrB, ctrC),
			wantErrs: []string{"spec.containers"},
		},
		"an existing container changes": {
			update: func(pod *api.Pod) {
				pod.Spec.Containers[1].Env = []api.EnvVar{{Name: "A", Value: "1"}}
			},
			wantErrs: []string{"spec.containers[1].env"},
		},
		"an added container uses a value that is tolerated only in existing containers": {
			old: func(pod *api.Pod) { pod.Spec.Containers[0].SecurityContext = sysAdminWithoutEscalation },
			update: func(pod *api.Pod) {
				pod.Spec.Containers = append(pod.Spec.Containers, podtest.MakeContainer("c", podtest.SetContainerSecurityContext(*sysAdminWithoutEscalation)))
			},
			wantErrs: []string{"spec.containers[2].securityContext"},
		},
		"the pod is being deleted": {
			old: func(pod *api.Pod) {
				pod.DeletionTimestamp = ptr.To(metav1.NewTime(time.Unix(0, 0)))
				pod.DeletionGracePeriodSeconds = ptr.To[int64](30)
			},
			update:   podtest.SetContainers(ctrA),
			wantErrs: []string{"metadata.deletionTimestamp"},
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			if test.disabled {
				featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.DynamicContainers, false)
			}
			oldPod := dynamicTestPod()
			if test.old != nil {
				test.old(oldPod)
			}
			newPod := oldPod.DeepCopy()
			test.update(newPod)
			DynamicStrategy.PrepareForUpdate(t.Context(), newPod, oldPod)

			var got []string
			for _, err := range DynamicStrategy.ValidateUpdate(t.Context(), newPod, oldPod) {
				got = append(got, err.Field)
			}
			if diff := cmp.Diff(test.wantErrs, got); diff != "" {
				t.Errorf("unexpected fields in error (-want +got):\n%s", diff)
			}
		})
	}
}

func TestDynamicStrategyWarningsOnUpdate(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	// A duplicate environment variable causes a warning.
	withDuplicateEnv := podtest.MakeContainer("c")
	withDuplicateEnv.Env = []api.EnvVar{{Name: "A", Value: "1"}, {Name: "A", Value: "2"}}

	tests := map[string]struct {
		old    []api.Container
		update []api.Container
		want   string
	}{
		"warning for an added container": {
			old:    []api.Container{podtest.MakeContainer("a")},
			update: []api.Container{podtest.MakeContainer("a"), withDuplicateEnv},
			want:   "spec.containers[1].env[1]",
		},
		"no warning for an existing container": {
			old:    []api.Container{withDuplicateEnv},
			update: []api.Container{withDuplicateEnv, podtest.MakeContainer("a")},
		},
		"warning if every container is removed": {
			old:    []api.Container{podtest.MakeContainer("a"), podtest.MakeContainer("b")},
			update: []api.Container{podtest.MakeContainer("c")},
			want:   "spec.containers: this update removes every existing container",
		},
		"no warning if nothing is added": {
			old:    []api.Container{podtest.MakeContainer("a"), withDuplicateEnv},
			update: []api.Container{withDuplicateEnv},
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			got := DynamicStrategy.WarningsOnUpdate(t.Context(),
				dynamicTestPod(podtest.SetContainers(test.update...)), dynamicTestPod(podtest.SetContainers(test.old...)))
			if test.want == "" {
				if len(got) > 0 {
					t.Errorf("unexpected warnings: %q", got)
				}
				return
			}
			if len(got) != 1 || !strings.HasPrefix(got[0], test.want) {
				t.Errorf("got warnings %q, want one on %s", got, test.want)
			}
		})
	}
}

// Server-side apply assigns no owner to reset fields, so an applier could never remove them.
func TestDynamicStrategyResetFields(t *testing.T) {
	want := fieldpath.NewSet(fieldpath.MakePathOrDie("status"))
	if got := DynamicStrategy.GetResetFields()["v1"]; !got.Equals(want) {
		t.Errorf("got reset fields %s, want %s", got, want)
	}
}
