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

package status

import (
	"testing"

	"github.com/stretchr/testify/assert"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
)

func TestReadinessExemptions(t *testing.T) {
	main := v1.Container{Name: "main"}
	w := v1.Container{Name: "w"}
	sidecar := v1.Container{Name: "main", RestartPolicy: new(v1.ContainerRestartPolicyAlways)}
	mainReady := v1.ContainerStatus{Name: "main", Ready: true}
	wReady := v1.ContainerStatus{Name: "w", Ready: true}
	wUnready := v1.ContainerStatus{Name: "w"}
	both := v1.PodSpec{Containers: []v1.Container{main, w}}
	for name, tc := range map[string]struct {
		gateDisabled, static bool
		spec                 v1.PodSpec
		statuses             []v1.ContainerStatus
		// wantMessage is empty if the pod is ready.
		wantMessage string
	}{
		"exempt container is not ready":  {spec: both, statuses: []v1.ContainerStatus{mainReady, wUnready}},
		"exempt container has no status": {spec: both, statuses: []v1.ContainerStatus{mainReady}},
		"other container is not ready":   {spec: both, statuses: []v1.ContainerStatus{{Name: "main"}, wUnready}, wantMessage: "containers with unready status: [main]"},
		"gate disabled":                  {gateDisabled: true, spec: both, statuses: []v1.ContainerStatus{mainReady, wUnready}, wantMessage: "containers with unready status: [w]"},
		"static pod":                     {static: true, spec: both, statuses: []v1.ContainerStatus{mainReady, wUnready}, wantMessage: "containers with unready status: [w]"},
		"only a sidecar counts":          {spec: v1.PodSpec{InitContainers: []v1.Container{sidecar}, Containers: []v1.Container{w}}, statuses: []v1.ContainerStatus{mainReady, wUnready}},
		"no container counts": {
			spec: v1.PodSpec{InitContainers: []v1.Container{main}, Containers: []v1.Container{w}}, statuses: []v1.ContainerStatus{mainReady, wReady},
			wantMessage: "all containers are exempt from pod readiness",
		},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, !tc.gateDisabled)
			pod := &v1.Pod{Spec: tc.spec}
			pod.Annotations = map[string]string{podcontainers.ReadinessExemptAnnotationPrefix + "w": "true"}
			if tc.static {
				pod.Annotations[kubetypes.ConfigSourceAnnotationKey] = kubetypes.FileSource
			}
			condition := GeneratePodReadyCondition(pod, &v1.PodStatus{}, nil, tc.statuses, v1.PodRunning)
			assert.Equal(t, tc.wantMessage, condition.Message)
			assert.Equal(t, tc.wantMessage == "", condition.Status == v1.ConditionTrue)
		})
	}
}
