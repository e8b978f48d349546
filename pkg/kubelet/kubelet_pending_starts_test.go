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

package kubelet

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	v1 "k8s.io/api/core/v1"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

func TestWaitingMessagesAreTruncated(t *testing.T) {
	// The limit falls inside the first multibyte character.
	prefix := strings.Repeat("x", maxWaitingMessageLength-1)
	message := prefix + strings.Repeat("\u00e9", 100)
	for dynamic, want := range map[bool]string{false: message, true: prefix + "..."} {
		statuses := []v1.ContainerStatus{{Name: "w", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Message: message}}}}
		reportPendingStarts(podOfContainers("w"), &kubecontainer.PodStatus{DynamicStatus: kubecontainer.DynamicStatus{Dynamic: dynamic}}, &v1.PodStatus{ContainerStatuses: statuses})
		assert.Equal(t, want, statuses[0].State.Waiting.Message, "dynamic: %t", dynamic)
	}
}

func TestReportPull(t *testing.T) {
	for name, tc := range map[string]struct {
		isPulling    bool
		reason, want string
	}{
		"a pull":          {isPulling: true, reason: ContainerCreating, want: "PullingImage"},
		"the first pull":  {isPulling: true, reason: PodInitializing, want: "PullingImage"},
		"another step":    {reason: ContainerCreating, want: ContainerCreating},
		"a repeated pull": {isPulling: true, reason: "ErrImagePull", want: "ErrImagePull"},
	} {
		t.Run(name, func(t *testing.T) {
			pod := podOfContainers("w")
			podStatus := asDynamic(pod, &kubecontainer.PodStatus{}, nil)
			start := &kubecontainer.ContainerOperation{Action: kubecontainer.StartContainer, Name: "w"}
			start.Pulling.Store(tc.isPulling)
			podStatus.Operations.Run(t.Context(), "w", start, func(context.Context, *kubecontainer.Operation) {})
			statuses := []v1.ContainerStatus{{Name: "w", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: tc.reason}}}}

			reportPendingStarts(pod, podStatus, &v1.PodStatus{ContainerStatuses: statuses})

			assert.Equal(t, tc.want, statuses[0].State.Waiting.Reason)
		})
	}
}
