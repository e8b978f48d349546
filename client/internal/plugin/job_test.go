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
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cli-runtime/pkg/genericiooptions"

	"dynamic-containers/client/dynamiccontainers"
)

func TestJobWarning(t *testing.T) {
	for command, want := range map[string]bool{"add": true, "add temporary": false, "run": false, "run --rm=false": true} {
		t.Run(command, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pod := newPod("main")
				pod.OwnerReferences = []metav1.OwnerReference{{APIVersion: "batch/v1", Kind: "Job", Name: "j", Controller: new(true)}}
				streams, _, _, errOut := genericiooptions.NewTestIOStreams()
				options := newFakeNode(t, pod, running, exited(0)).options(streams)
				container := &corev1.Container{Name: "t", Image: "image"}
				if command == "add temporary" {
					container.Env = []corev1.EnvVar{{Name: "DYNAMIC_CONTAINER_TEMPORARY", Value: "logged"}}
				}
				run := (&AddOptions{updateOptions: options, Container: container}).Run
				if strings.HasPrefix(command, "run") {
					run = (&RunOptions{updateOptions: options, Container: container, Streams: dynamiccontainers.StreamsLogs, Remove: command == "run"}).Run
				}
				if err := run(t.Context()); err != nil {
					t.Fatal(err)
				}
				if got := strings.Contains(errOut.String(), "Job j waits for container t"); got != want {
					t.Errorf("got stderr %q, want a warning: %t", errOut, want)
				}
			})
		})
	}
}
