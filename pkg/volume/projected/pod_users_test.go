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

package projected

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/kubernetes/pkg/volume"
)

func TestIsSetUpFor(t *testing.T) {
	podOf := func(users ...int64) *v1.Pod {
		pod := &v1.Pod{}
		for _, user := range users {
			pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{SecurityContext: &v1.SecurityContext{RunAsUser: &user}})
		}
		return pod
	}
	for name, tc := range map[string]struct {
		mounter volume.Mounter
		// The container under test is the last container of pod.
		pod  *v1.Pod
		want bool
	}{
		"added container has a different user":             {&projectedVolumeMounter{pod: podOf(1000)}, podOf(1000, 2000), false},
		"added container has no runAsUser":                 {&projectedVolumeMounter{pod: podOf(1000)}, &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{}}}}, false},
		"only container replaced, different user":          {&projectedVolumeMounter{pod: podOf(1000)}, podOf(2000), false},
		"added container has the same user":                {&projectedVolumeMounter{pod: podOf(1000)}, podOf(1000, 1000), true},
		"volume was set up for multiple users":             {&projectedVolumeMounter{pod: podOf(1000, 2000)}, podOf(1000, 2000, 3000), true},
		"volume was set up after other users were removed": {&projectedVolumeMounter{pod: podOf(2000)}, podOf(1000, 2000), true},
		"not a projected volume":                           {nil, podOf(1000), true},
	} {
		t.Run(name, func(t *testing.T) {
			if got := IsSetUpFor(tc.mounter, tc.pod, &tc.pod.Spec.Containers[len(tc.pod.Spec.Containers)-1]); got != tc.want {
				t.Errorf("got %v, want %v", got, tc.want)
			}
		})
	}
}
