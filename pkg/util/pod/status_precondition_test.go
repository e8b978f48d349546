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

package pod

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

func TestPatchPodStatusAtVersion(t *testing.T) {
	client := fake.NewClientset()
	succeeded := v1.PodStatus{Phase: v1.PodSucceeded}

	_, _, _, err := PatchPodStatusAtVersion(t.Context(), client, "ns", "missing", "uid", "7", v1.PodStatus{}, succeeded)
	require.True(t, apierrors.IsNotFound(err), "got the error %v", err)
	assert.JSONEq(t, `{"metadata": {"uid": "uid", "resourceVersion": "7"}, "status": {"phase": "Succeeded"}}`,
		string(client.Actions()[0].(clienttesting.PatchAction).GetPatch()))

	_, _, _, err = PatchPodStatus(t.Context(), client, "ns", "missing", "uid", v1.PodStatus{}, succeeded)
	require.ErrorContains(t, err, "not found")
	assert.False(t, apierrors.IsNotFound(err), "PatchPodStatus must not expose the type of the error")
}
