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
	"reflect"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/validation/field"
	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	"k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/randfill"
)

// These cases cover the pod's fields other than containers.
func TestValidatePodDynamicUpdatePodFields(t *testing.T) {
	runDynamicUpdates(t, map[string]dynamicUpdate{
		"the limit of a memory-backed volume changes with volume resize enabled": {
			opts:   func(opts *PodValidationOptions) { opts.InPlacePodVerticalScalingMemoryBackedVolumesEnabled = true },
			old:    podtest.SetVolumes(memoryVolume("1Gi")),
			update: tweaks(podtest.SetVolumes(memoryVolume("2Gi")), add("new")),
		},
		"the limit of a memory-backed volume changes with volume resize disabled": {
			old:      podtest.SetVolumes(memoryVolume("1Gi")),
			update:   podtest.SetVolumes(memoryVolume("2Gi")),
			wantErrs: []string{`spec.volumes[0]: Forbidden: existing volume "cache" cannot be changed`},
		},
		"a volume is removed with volume resize enabled": {
			opts:     func(opts *PodValidationOptions) { opts.InPlacePodVerticalScalingMemoryBackedVolumesEnabled = true },
			old:      podtest.SetVolumes(memoryVolume("1Gi")),
			update:   podtest.SetVolumes(),
			wantErrs: []string{`spec.volumes: Forbidden: volumes cannot be added, removed or reordered`},
		},
		"labels, annotations, a toleration and the deadline change together with containers": {
			old: podtest.SetActiveDeadlineSeconds(100),
			update: tweaks(podtest.SetLabels(map[string]string{"a": "b"}), podtest.SetAnnotations(map[string]string{"a": "b"}),
				podtest.SetActiveDeadlineSeconds(50), withToleration, remove("main"), add("new")),
		},
		"a toleration is removed": {
			old:      withToleration,
			update:   podtest.SetTolerations(),
			wantErrs: []string{`spec.tolerations: Forbidden: existing toleration can not be modified except its tolerationSeconds`},
		},
		"the deadline increases": {
			old:      podtest.SetActiveDeadlineSeconds(100),
			update:   podtest.SetActiveDeadlineSeconds(200),
			wantErrs: []string{`spec.activeDeadlineSeconds: Invalid value: 200: must be less than or equal to previous value`},
		},
		"a negative grace period becomes 1": {
			old:    podtest.SetTerminationGracePeriodSeconds(-1),
			update: podtest.SetTerminationGracePeriodSeconds(1),
		},
		"the grace period changes": {
			update:   podtest.SetTerminationGracePeriodSeconds(5),
			wantErrs: []string{`spec.terminationGracePeriodSeconds: Forbidden: cannot be changed on an existing pod`},
		},
		"the node, the service account and the host network change": {
			update: func(pod *core.Pod) {
				pod.Spec.NodeName = "other"
				pod.Spec.HostNetwork = true
				pod.Spec.ServiceAccountName = "a"
				pod.Spec.DeprecatedServiceAccount = "a"
			},
			wantErrs: []string{
				`spec.hostNetwork: Forbidden: cannot be changed on an existing pod`,
				`spec.nodeName: Forbidden: cannot be changed on an existing pod`,
				`spec.serviceAccount: Forbidden: cannot be changed on an existing pod`,
				`spec.serviceAccountName: Forbidden: cannot be changed on an existing pod`,
			},
		},
		"the node selector of a running pod changes": {
			update:   podtest.SetNodeSelector(map[string]string{"a": "b"}),
			wantErrs: []string{`spec.nodeSelector: Forbidden: cannot be changed on an existing pod`},
		},
		"the node selector of a gated pod is extended": {
			old:    tweaks(unscheduled, podtest.SetSchedulingGates(core.PodSchedulingGate{Name: "a.b/c"}), pending),
			update: podtest.SetNodeSelector(map[string]string{"a": "b"}),
		},
		"a label is invalid": {
			update:   podtest.SetLabels(map[string]string{"a b": "c"}),
			wantErrs: []string{`metadata.labels: Invalid value: "a b"`},
		},
		"a mirror annotation is added": {
			update:   podtest.SetAnnotations(map[string]string{core.MirrorPodAnnotationKey: "a"}),
			wantErrs: []string{`metadata.annotations[kubernetes.io/config.mirror]: Forbidden: may not add mirror pod annotation`},
		},
	})
}

// This test also covers each field that is added to PodSpec later.
func TestValidatePodDynamicUpdateFieldsAreImmutableByDefault(t *testing.T) {
	hasOwnRules := []string{
		"Containers", "InitContainers", "EphemeralContainers", "Volumes", "Resources",
		"ActiveDeadlineSeconds", "Tolerations", "SchedulingGates",
	}
	for _, specField := range reflect.VisibleFields(reflect.TypeFor[core.PodSpec]()) {
		if slices.Contains(hasOwnRules, specField.Name) {
			continue
		}
		t.Run(specField.Name, func(t *testing.T) {
			oldPod, newPod := runningPod(), runningPod()
			filler := randfill.NewWithSeed(1).NilChance(0).NumElements(1, 1)
			for reflect.DeepEqual(newPod, oldPod) {
				filler.Fill(reflect.ValueOf(&newPod.Spec).Elem().FieldByName(specField.Name).Addr().Interface())
			}

			errs := ValidatePodDynamicUpdate(newPod, oldPod, PodValidationOptions{}, PodValidationOptions{})
			want := field.Forbidden(field.NewPath("spec", JSONName[v1.PodSpec](specField.Name)),
				"cannot be changed on an existing pod; create a new pod instead")
			if !slices.ContainsFunc(errs, func(err *field.Error) bool { return err.Error() == want.Error() }) {
				t.Errorf("got errors %v, want %v among them", errs, want)
			}
		})
	}
}

func memoryVolume(limit string) core.Volume {
	return core.Volume{Name: "cache", VolumeSource: core.VolumeSource{EmptyDir: &core.EmptyDirVolumeSource{
		Medium: core.StorageMediumMemory, SizeLimit: ptr.To(resource.MustParse(limit))}}}
}
