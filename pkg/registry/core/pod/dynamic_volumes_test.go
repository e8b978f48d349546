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
	"testing"

	"github.com/stretchr/testify/assert"

	"k8s.io/apiserver/pkg/authentication/user"
	genericapirequest "k8s.io/apiserver/pkg/endpoints/request"
	api "k8s.io/kubernetes/pkg/apis/core"
)

func TestDynamicVolumeLimits(t *testing.T) {
	unmounting := &api.Pod{}
	for i := range maxDynamicVolumes {
		unmounting.Status.VolumeStatuses = append(unmounting.Status.VolumeStatuses, api.PodVolumeStatus{Name: fmt.Sprint("v", i)})
	}
	pod := unmounting.DeepCopy()
	pod.Spec.Volumes = []api.Volume{{Name: "image", VolumeSource: api.VolumeSource{Image: &api.ImageVolumeSource{}}}}
	assert.ErrorContains(t, validateDynamicLimits(pod, unmounting).ToAggregate(), "the pod would have 513 volumes")

	pod.Status = api.PodStatus{}
	pod.Spec.Containers = []api.Container{{}}
	assert.Empty(t, validateDynamicLimits(pod, &api.Pod{}))
	for range 2000 {
		pod.Spec.Containers[0].VolumeMounts = append(pod.Spec.Containers[0].VolumeMounts, api.VolumeMount{Name: "image"})
	}
	assert.ErrorContains(t, validateDynamicLimits(pod, &api.Pod{}).ToAggregate(), "the metadata and spec of the pod would have")
}

func TestStatusUpdateWithoutVolumeStatuses(t *testing.T) {
	mounted := []api.PodVolumeStatus{{Name: "v", HostPhase: api.VolumeHostPhaseHostMounted}}
	removed := []api.PodVolumeStatus{{Name: "removed", HostPhase: api.VolumeHostPhaseUnmounting}}
	for name, tc := range map[string]struct {
		verb, group    string
		old, new, want []api.PodVolumeStatus
	}{
		"update omits a mounted volume":         {verb: "update", old: mounted, want: mounted},
		"update omits a removed volume":         {verb: "update", old: removed, want: removed},
		"update by a node agent":                {verb: "update", group: user.NodesGroup, old: removed, want: removed},
		"update sets the list":                  {verb: "update", old: mounted, new: removed, want: removed},
		"update sets an empty list":             {verb: "update", old: mounted, new: []api.PodVolumeStatus{}, want: []api.PodVolumeStatus{}},
		"patch replaces the status":             {verb: "patch", old: mounted, want: mounted},
		"kubelet has unmounted the last volume": {verb: "patch", old: removed},
		"kubelet has the feature gate disabled": {verb: "patch", group: user.NodesGroup, old: mounted},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := genericapirequest.WithUser(t.Context(), &user.DefaultInfo{Groups: []string{tc.group}})
			ctx = genericapirequest.WithRequestInfo(ctx, &genericapirequest.RequestInfo{Verb: tc.verb})
			oldPod := &api.Pod{Spec: api.PodSpec{Volumes: []api.Volume{{Name: "v"}}}, Status: api.PodStatus{Phase: api.PodRunning, VolumeStatuses: tc.old}}
			pod := oldPod.DeepCopy()
			pod.Status.VolumeStatuses = tc.new
			StatusStrategy.PrepareForUpdate(ctx, pod, oldPod)
			assert.Equal(t, tc.want, pod.Status.VolumeStatuses)
		})
	}
}
