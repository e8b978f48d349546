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

package plugin

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/cli-runtime/pkg/genericiooptions"

	"dynamic-containers/client/dynamiccontainers"
)

// A container writes its own termination message, and other messages can repeat its spec.
func TestStatusMessagesAreEscaped(t *testing.T) {
	const message, escaped = "\x1b]0;title\r", `^[]0;title\r`
	failed := exited(1)
	failed.State.Terminated.Message = message
	infeasible := newPod("main")
	infeasible.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodResizePending, Reason: corev1.PodReasonInfeasible, Message: message}}
	infeasible.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "w", State: running.State}}

	run := func(status corev1.ContainerStatus) func(*testing.T) string {
		return func(t *testing.T) string {
			streams, _, _, errOut := genericiooptions.NewTestIOStreams()
			err := newRunOptions(newFakeNode(t, newPod("main"), status), streams).Run(t.Context())
			return fmt.Sprint(errOut, err)
		}
	}
	for name, output := range map[string]func(*testing.T) string{
		"termination message":  run(failed),
		"failure to start":     run(failing("CreateContainerError", message)),
		"progress and timeout": run(failing("ContainerCreating", message)),
		"blocked removal": func(*testing.T) string {
			_, err := dynamiccontainers.Removed(infeasible, "w")
			return fmt.Sprint(err)
		},
		"list": func(*testing.T) string {
			var out strings.Builder
			err := newContainerTable(&out, func(pod *corev1.Pod) (*corev1.Pod, error) { return pod, nil }).print(infeasible)
			return fmt.Sprint(out.String(), err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := output(t); strings.ContainsAny(got, "\x1b\r") || !strings.Contains(got, escaped) {
					t.Errorf("got %q, want only the escaped message %q", got, escaped)
				}
			})
		})
	}
}
