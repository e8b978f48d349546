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

package config

import (
	"testing"

	"github.com/stretchr/testify/assert"
	v1 "k8s.io/api/core/v1"
)

// Every pod event compares all pods on the node. The comparison is fast only if equal specs share
// memory.
func TestEqualSpecsAreShared(t *testing.T) {
	existing := &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Name: "c"}}}}
	ref := existing.DeepCopy()
	checkAndUpdatePod(existing, ref)
	assert.Same(t, &ref.Spec.Containers[0], &existing.Spec.Containers[0])
}
