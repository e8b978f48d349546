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
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	"k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/utils/ptr"
)

func TestValidatePodDynamicUpdatePodState(t *testing.T) {
	runDynamicUpdates(t, map[string]dynamicUpdate{
		"a pending pod is rejected": {
			old:      phase(core.PodPending),
			update:   add("new"),
			wantErrs: []string{`status.phase: Forbidden: containers can only be added to or removed from a Running pod, but this pod is Pending; wait until it is Running`},
		},
		"a pod that succeeded is rejected": {
			old:      phase(core.PodSucceeded),
			update:   remove("side"),
			wantErrs: []string{`status.phase: Forbidden: containers can only be added to or removed from a Running pod, but this pod is in terminal phase Succeeded; create a new pod instead`},
		},
		"a pod that failed is rejected": {
			old:      phase(core.PodFailed),
			update:   remove("side"),
			wantErrs: []string{`status.phase: Forbidden: containers can only be added to or removed from a Running pod, but this pod is in terminal phase Failed; create a new pod instead`},
		},
		"a pod that is not scheduled is rejected": {
			old:    tweaks(unscheduled, pending),
			update: add("new"),
			wantErrs: []string{
				`spec.nodeName: Forbidden: containers cannot be added to or removed from a pod that is not scheduled`,
				`status.phase: Forbidden: `,
			},
		},
		"a pod that is not initialized is rejected": {
			old:      func(pod *core.Pod) { pod.Status.Conditions[0].Status = core.ConditionFalse },
			update:   add("new"),
			wantErrs: []string{`status.conditions: Forbidden: containers cannot be added or removed before all init containers have completed`},
		},
		"a pod without the Initialized condition is rejected": {
			old:      func(pod *core.Pod) { pod.Status.Conditions = nil },
			update:   remove("side"),
			wantErrs: []string{`status.conditions: Forbidden: containers cannot be added or removed before all init containers have completed`},
		},
		"a pod that is being deleted is rejected": {
			old: func(pod *core.Pod) {
				pod.DeletionTimestamp = &metav1.Time{Time: time.Unix(1, 0)}
				pod.DeletionGracePeriodSeconds = ptr.To[int64](30)
			},
			update:   remove("side"),
			wantErrs: []string{`metadata.deletionTimestamp: Forbidden: containers cannot be added to or removed from a pod that is being deleted`},
		},
		"the image of a pending pod can be changed, as on the main resource": {old: pending, update: change("main", image("other"))},
	})
}

func TestValidatePodDynamicUpdateOfStaticAndWindowsPods(t *testing.T) {
	memoryVolume := func(size string) podtest.Tweak {
		return podtest.SetVolumes(core.Volume{Name: "v", VolumeSource: core.VolumeSource{
			EmptyDir: &core.EmptyDirVolumeSource{Medium: core.StorageMediumMemory, SizeLimit: ptr.To(resource.MustParse(size))},
		}})
	}
	for kind, tc := range map[string]struct {
		old     podtest.Tweak
		wantErr string
	}{
		"static pod": {
			old:     podtest.SetAnnotations(map[string]string{core.MirrorPodAnnotationKey: "hash"}),
			wantErr: `metadata.annotations[kubernetes.io/config.mirror]: Forbidden: static pods cannot be resized`,
		},
		"windows pod": {old: podtest.SetOS(core.Windows), wantErr: `spec.os.name: Forbidden: windows pods cannot be resized`},
	} {
		t.Run(kind, func(t *testing.T) {
			old := tweaks(tc.old, change("main", requests("cpu=1")), memoryVolume("1Mi"))
			rejected := []string{tc.wantErr}
			runDynamicUpdates(t, map[string]dynamicUpdate{
				"an image changes":            {old: old, update: change("main", image("other"))},
				"a label changes":             {old: old, update: podtest.SetLabels(map[string]string{"a": "b"})},
				"a toleration is added":       {old: old, update: withToleration},
				"a container is added":        {old: old, update: add("new"), wantErrs: rejected},
				"a container is removed":      {old: old, update: remove("side"), wantErrs: rejected},
				"containers are reordered":    {old: old, update: reverse, wantErrs: rejected},
				"a container is resized":      {old: old, update: change("main", requests("cpu=2")), wantErrs: rejected},
				"pod-level resources are set": {old: old, update: podResources("cpu=2", ""), wantErrs: rejected},
				"a volume is resized": {
					opts: func(opts *PodValidationOptions) { opts.InPlacePodVerticalScalingMemoryBackedVolumesEnabled = true },
					old:  old, update: memoryVolume("2Mi"), wantErrs: rejected,
				},
			})
		})
	}
}
