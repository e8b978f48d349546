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

	api "k8s.io/kubernetes/pkg/apis/core"
)

func TestDynamicVolumeLimits(t *testing.T) {
	unmounting := &api.Pod{}
	for i := range MaxDynamicVolumes {
		unmounting.Status.VolumeStatuses = append(unmounting.Status.VolumeStatuses, api.PodVolumeStatus{Name: fmt.Sprint("v", i)})
	}
	pod := unmounting.DeepCopy()
	pod.Spec.Volumes = []api.Volume{{Name: "image", VolumeSource: api.VolumeSource{Image: &api.ImageVolumeSource{}}}}
	assert.ErrorContains(t, validateDynamicLimits(pod, unmounting).ToAggregate(), "the pod would have 513 volumes")

	pod.Status, pod.Spec.Containers = api.PodStatus{}, []api.Container{{}}
	assert.Empty(t, validateDynamicLimits(pod, &api.Pod{}))
	for range 2000 {
		pod.Spec.Containers[0].VolumeMounts = append(pod.Spec.Containers[0].VolumeMounts, api.VolumeMount{Name: "image"})
	}
	assert.ErrorContains(t, validateDynamicLimits(pod, &api.Pod{}).ToAggregate(), "the metadata and spec of the pod would have")
}
