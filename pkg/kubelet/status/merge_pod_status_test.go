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

	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
)

func TestMergePodStatusDoesNotModifyCachedStatus(t *testing.T) {
	cached := v1.PodStatus{
		Phase:      v1.PodFailed,
		Conditions: []v1.PodCondition{{Type: v1.DisruptionTarget, Status: v1.ConditionTrue}},
	}
	merged := mergePodStatus(&v1.Pod{}, v1.PodStatus{Phase: v1.PodRunning}, cached, false)

	require.NotZero(t, merged.Conditions[0].LastTransitionTime, "transition time for the API server")
	require.Zero(t, cached.Conditions[0].LastTransitionTime, "transition time in the cache")
}
