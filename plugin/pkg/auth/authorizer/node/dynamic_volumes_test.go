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

package node

import (
	"testing"

	"github.com/stretchr/testify/assert"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestRemovedVolumesLastWhileTheyAreListed(t *testing.T) {
	mounted := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{UID: "uid", Generation: 1},
		Spec:       corev1.PodSpec{Volumes: []corev1.Volume{{Name: "listed"}, {Name: "unused"}}},
		Status:     corev1.PodStatus{VolumeStatuses: []corev1.PodVolumeStatus{{Name: "listed"}}},
	}
	removed := mounted.DeepCopy()
	removed.Generation = 2
	removed.Spec.Volumes = nil
	unmounted := removed.DeepCopy()
	unmounted.Status.VolumeStatuses = nil

	var cache removedVolumes
	assert.False(t, cache.observe(mounted, mounted))
	assert.True(t, cache.observe(mounted, removed))
	assert.False(t, cache.observe(removed, removed))
	assert.Equal(t, mounted.Spec.Volumes[:1], cache.addTo(removed).Spec.Volumes)
	assert.True(t, cache.observe(removed, unmounted))
	assert.Empty(t, cache)
}
