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
	"testing"

	"k8s.io/apimachinery/pkg/util/validation/field"
	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	"k8s.io/kubernetes/pkg/apis/core"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func TestValidateDynamicVolumes(t *testing.T) {
	featurestesting.SetDynamicVolumesDuringTest(t, true)
	set := podtest.SetVolumes
	data := podtest.MakeEmptyVolume("data")
	other := podtest.MakeEmptyVolume("other")
	host := core.Volume{Name: "host", VolumeSource: core.VolumeSource{HostPath: &core.HostPathVolumeSource{Path: "/"}}}
	mountedByStatus := func(state core.ContainerState) podtest.Tweak {
		return func(pod *core.Pod) {
			pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses,
				core.ContainerStatus{Name: "old", State: state, VolumeMounts: []core.VolumeMountStatus{{Name: "data"}}})
		}
	}
	runDynamicUpdates(t, map[string]dynamicUpdate{
		"a volume is added alone":                {update: set(data)},
		"a volume is added with its container":   {update: tweaks(set(data), add("new", mount("data")))},
		"a volume is removed with its container": {old: tweaks(set(data), change("side", mount("data"))), update: tweaks(set(), remove("side"))},
		"any volumes are reordered":              {old: tweaks(pending, set(data, host)), update: set(host, data)},
		"a volume is resized while others move": {
			opts: func(opts *PodValidationOptions) { opts.InPlacePodVerticalScalingMemoryBackedVolumesEnabled = true },
			old:  set(memoryVolume("1Gi"), data), update: set(other, memoryVolume("2Gi")),
		},
		"an unsupported type is added":   {update: set(host), wantErrs: []string{"spec.volumes[0]: Forbidden: only configMap, secret, projected, emptyDir and image volumes can be added"}},
		"an unsupported type is removed": {old: set(host), update: set(), wantErrs: []string{"spec.volumes[host]: Forbidden: only configMap"}},
		"an unsupported type hides behind a supported one": {
			update:   set(core.Volume{Name: "data", VolumeSource: core.VolumeSource{EmptyDir: data.EmptyDir, HostPath: host.HostPath}}),
			wantErrs: []string{"spec.volumes[0].hostPath: Forbidden: may not specify more than 1 volume type"},
		},
		"a name is used twice": {old: set(data), update: set(data, data), wantErrs: []string{`spec.volumes[1].name: Duplicate value: "data"`}},
		"an existing volume changes": {
			old: set(podtest.MakeEmptyVolume("cache")), update: set(memoryVolume("1Gi")),
			wantErrs: []string{`spec.volumes[0]: Forbidden: existing volume "cache" cannot be changed`},
		},
		"a mounted volume is removed": {
			old: tweaks(set(data), change("side", mount("data"))), update: set(),
			wantErrs: []string{`spec.containers[1].volumeMounts[0].name: Not found`, "spec.volumes[data]: Forbidden: the volume cannot be removed while these containers mount it: side;"},
		},
		"the name is still in the status": {
			old:    func(pod *core.Pod) { pod.Status.VolumeStatuses = []core.PodVolumeStatus{{Name: "data"}} },
			update: set(data), wantErrs: []string{`spec.volumes[0].name: Forbidden: "data" is in use: a removed volume`},
		},
		"a terminating container mounts the name": {
			old:    mountedByStatus(core.ContainerState{Running: &core.ContainerStateRunning{}}),
			update: set(data), wantErrs: []string{`spec.volumes[0].name: Forbidden: "data" is in use: container "old"`},
		},
		"a terminated container mounted the name": {old: mountedByStatus(core.ContainerState{Terminated: &core.ContainerStateTerminated{}}), update: set(data)},
		"the pod is not running":                  {old: pending, update: set(data), wantErrs: []string{"status.phase: Forbidden: volumes can only be added to or removed from a Running pod"}},
	})
}

func TestValidatePodVolumeStatuses(t *testing.T) {
	expectErrors(t, []string{"s[1].name: Duplicate value", "s[2].name: Invalid value", "s[2].hostPhase: Unsupported value"}, validatePodVolumeStatuses([]core.PodVolumeStatus{
		{Name: "a", HostPhase: core.VolumeHostPhaseUnmounting}, {Name: "a"}, {Name: "A", HostPhase: "Mounted"},
	}, field.NewPath("s")))
}
