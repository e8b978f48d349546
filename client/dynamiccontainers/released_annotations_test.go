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

package dynamiccontainers

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// releasedPod returns an excerpt of a pod that the client of the release has updated. Never
// regenerate the files: such pods keep running after an upgrade.
func releasedPod(t *testing.T, release string) *v1.Pod {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", release, "pod.json"))
	if err != nil {
		t.Fatal(err)
	}
	pod := &v1.Pod{}
	if err := json.Unmarshal(data, pod); err != nil {
		t.Fatal(err)
	}
	return pod
}

func TestReleasedAnnotations(t *testing.T) {
	pod := releasedPod(t, "dynamic.1")
	if !HasReadinessExemption(pod, "exempt") {
		t.Error("the container is not exempt")
	}
	// The excerpt has no statuses, so each discard annotation is stale.
	if keys := staleDiscardAnnotations(pod); len(keys) != 1 {
		t.Errorf("the discard annotations are %v, want one", keys)
	}
	expiry := time.Date(2027, time.January, 5, 19, 39, 55, 0, time.UTC)
	if _, containers := expired(pod, expiry); len(containers) > 0 {
		t.Errorf("%v expired early", containers)
	}
	if _, containers := expired(pod, expiry.Add(time.Second)); !slices.Equal(containers, []string{"run-fm4n8"}) {
		t.Errorf("the expired containers are %v, want run-fm4n8", containers)
	}
}

func TestReleasedTemporaryContainers(t *testing.T) {
	pod := releasedPod(t, "dynamic.2")
	commands := []string{"attached", "logged"}
	expiry := time.Date(2000, time.January, 1, 0, 2, 0, 0, time.UTC)
	if _, containers := expired(pod, expiry); len(containers) > 0 {
		t.Errorf("%v expired early", containers)
	}
	if _, containers := expired(pod, expiry.Add(time.Second)); !slices.Equal(containers, commands) {
		t.Errorf("the expired containers are %v, want %v", containers, commands)
	}

	exited := v1.ContainerState{Terminated: &v1.ContainerStateTerminated{FinishedAt: metav1.NewTime(expiry.Add(-time.Minute))}}
	for _, name := range commands {
		if !HasReadinessExemption(pod, name) {
			t.Errorf("container %s is not exempt", name)
		}
		pod.Status.ContainerStatuses = []v1.ContainerStatus{{Name: name, State: exited}}
		if got, want := isAbandoned(pod, name, expiry), name == "attached"; got != want {
			t.Errorf("isAbandoned(%q) = %t, want %t", name, got, want)
		}
	}
}
