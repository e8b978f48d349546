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

package podcertificate

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestForgetRemovedVolumes(t *testing.T) {
	current := projectionKey{PodUID: "a", VolumeName: "current"}
	removed := projectionKey{PodUID: "a", VolumeName: "removed"}
	ofOtherPod := projectionKey{PodUID: "b", VolumeName: "removed"}
	m := &IssuingManager{credStore: map[projectionKey]*projectionRecord{current: {}, removed: {}, ofOtherPod: {}}}
	m.forgetRemovedVolumes(&corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{UID: "a"},
		Spec:       corev1.PodSpec{Volumes: []corev1.Volume{{Name: "current"}}},
		// The API status lags behind the allocation.
		Status: corev1.PodStatus{VolumeStatuses: []corev1.PodVolumeStatus{{Name: "removed", HostPhase: corev1.VolumeHostPhaseHostMounted}}},
	})
	assert.ElementsMatch(t, []projectionKey{current, ofOtherPod}, slices.Collect(maps.Keys(m.credStore)))
}
