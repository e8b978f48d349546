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

package controller

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/utils/ptr"
)

func TestMaxContainerRestartsIgnoresRemovedContainers(t *testing.T) {
	temporary := v1.Container{Name: "w", Env: []v1.EnvVar{{Name: podcontainers.TemporaryEnvName, Value: podcontainers.TemporaryLogged}}}
	updated := []v1.PodCondition{{Type: v1.DynamicallyUpdated}}
	for name, tc := range map[string]struct {
		containers  []v1.Container
		conditions  []v1.PodCondition
		wantRegular int
	}{
		"ordinary pod":                {[]v1.Container{{Name: "main"}, {Name: "w"}}, nil, 5},
		"container removed":           {[]v1.Container{{Name: "main"}}, nil, 1},
		"temporary container":         {[]v1.Container{{Name: "main"}, temporary}, updated, 1},
		"variable in an ordinary pod": {[]v1.Container{{Name: "main"}, temporary}, nil, 5},
	} {
		t.Run(name, func(t *testing.T) {
			pod := &v1.Pod{
				Spec: v1.PodSpec{
					InitContainers: []v1.Container{{Name: "sidecar", RestartPolicy: ptr.To(v1.ContainerRestartPolicyAlways)}},
					Containers:     tc.containers,
				},
				Status: v1.PodStatus{
					Conditions:            tc.conditions,
					InitContainerStatuses: []v1.ContainerStatus{{Name: "sidecar", RestartCount: 3}},
					ContainerStatuses:     []v1.ContainerStatus{{Name: "main", RestartCount: 1}, {Name: "w", RestartCount: 5}},
				},
			}
			regular, sidecar := maxContainerRestarts(pod)
			if regular != tc.wantRegular {
				t.Errorf("restarts of regular containers: got %d, want %d", regular, tc.wantRegular)
			}
			if sidecar != 3 {
				t.Errorf("restarts of sidecars: got %d, want 3", sidecar)
			}
		})
	}
}
