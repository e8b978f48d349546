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

package stats

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2/ktesting"
	"k8s.io/kubernetes/pkg/volume"
)

// podWithScratch provides a dynamic pod to which the emptyDir "scratch" was added.
type podWithScratch struct {
	Provider
	scratch volume.Volume
}

func (p *podWithScratch) IsDynamicPod(types.UID) bool { return true }

func (p *podWithScratch) GetAllocatedPod(*v1.Pod) *v1.Pod {
	return &v1.Pod{Spec: v1.PodSpec{Volumes: []v1.Volume{{Name: "scratch", VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}}}}}
}

func (p *podWithScratch) ListVolumesForPod(types.UID) (map[string]volume.Volume, bool) {
	return map[string]volume.Volume{"scratch": p.scratch}, true
}

func (p *podWithScratch) ListBlockVolumesForPod(types.UID) (map[string]volume.BlockVolume, bool) {
	return nil, false
}

func TestStatsFollowAddedAndRemovedVolumes(t *testing.T) {
	type mounter struct {
		*fakeVolume
		id int
	}
	logger, _ := ktesting.NewTestContext(t)
	provider := &podWithScratch{scratch: mounter{id: 1}}
	calculator := newVolumeStatCalculator(provider, time.Minute, &v1.Pod{}, nil)
	calculator.calcAndStoreStats(logger)
	latest, _ := calculator.GetLatest()
	assert.Len(t, latest.EphemeralVolumes, 1, "an added emptyDir counts as ephemeral storage")

	provider.scratch = mounter{id: 2}
	latest, _ = calculator.GetLatest()
	assert.Empty(t, latest.EphemeralVolumes, "a new volume does not inherit the usage of its name")
}
