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
	"testing"

	v1 "k8s.io/api/core/v1"
)

func TestStateOf(t *testing.T) {
	for name, tc := range map[string]struct {
		state                   v1.ContainerState
		wantInSpec, wantRemoved State
	}{
		"unallocated":   {state: waiting(ReasonUnallocated), wantInSpec: StateUnallocated, wantRemoved: StateRemoved},
		"being created": {state: waiting("ContainerCreating"), wantInSpec: StateAllocated, wantRemoved: StateRemoving},
		"running":       {state: running, wantInSpec: StateAllocated, wantRemoved: StateRemoving},
		"terminated":    {state: exited, wantInSpec: StateAllocated, wantRemoved: StateRemoved},
	} {
		t.Run(name, func(t *testing.T) {
			status := &v1.ContainerStatus{Name: "w", State: tc.state}
			if got := StateOf(newPod("main", "w"), status); got != tc.wantInSpec {
				t.Errorf("in the spec: got %s, want %s", got, tc.wantInSpec)
			}
			if got := StateOf(newPod("main"), status); got != tc.wantRemoved {
				t.Errorf("not in the spec: got %s, want %s", got, tc.wantRemoved)
			}
		})
	}
}
