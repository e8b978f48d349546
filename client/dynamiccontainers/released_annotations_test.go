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
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
)

// TestReleasedAnnotations reads an excerpt of a pod that kubectl-dynamic of the release 22da0807
// has updated. Never regenerate the file: such pods keep running after an upgrade.
func TestReleasedAnnotations(t *testing.T) {
	data, err := os.ReadFile("testdata/22da0807/pod.json")
	if err != nil {
		t.Fatal(err)
	}
	var pod v1.Pod
	if err := json.Unmarshal(data, &pod); err != nil {
		t.Fatal(err)
	}
	if !HasReadinessExemption(&pod, "exempt") {
		t.Error("the container is not exempt")
	}
	// The excerpt has no statuses, so each discard annotation is stale.
	if keys := staleDiscardAnnotations(&pod); len(keys) != 1 {
		t.Errorf("the discard annotations are %v, want one", keys)
	}
	expiry := time.Date(2027, time.January, 5, 19, 39, 55, 0, time.UTC)
	if _, containers := expired(&pod, expiry); len(containers) > 0 {
		t.Errorf("%v expired early", containers)
	}
	if _, containers := expired(&pod, expiry.Add(time.Second)); !slices.Equal(containers, []string{"run-fm4n8"}) {
		t.Errorf("the expired containers are %v, want run-fm4n8", containers)
	}
}
