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

package pods

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/kubernetes/test/integration/framework"
)

func TestHeldCommandOnNodeWithoutFeature(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	startQuotaController(t, client, informers.NewSharedInformerFactory(client, 0))
	ns := framework.CreateNamespaceOrDie(client, "held", t)
	quota := newCPUQuota(t, client, ns.Name, "50m")
	pod := createPodWithStatus(t, client, ns.Name, olderNode, withCPURequests("0", "20m"), withReportedResources)
	const addHeld = `{"spec":{"containers":[{"name":"w","image":"image","command":["/dev/kubelet-hold","true"],"resources":{"requests":{"cpu":"30m"}}}]}}`

	for _, dryRun := range [][]string{{metav1.DryRunAll}, nil} {
		_, err := patchPod(t, client, pod, addHeld, metav1.PatchOptions{DryRun: dryRun}, "dynamic")
		cause, found := apierrors.StatusCause(err, "HeldCommandsUnavailable")
		require.True(t, found, "got the error %v with dryRun=%v", err, dryRun)
		assert.Regexp(t, `^spec\.containers\[\d\]\.command\[0\]$`, cause.Field)
		assert.Equal(t, "20m", quota.used(), "usage right after the response")
	}

	// The client's next attempt needs the rest of the quota.
	_, err := patchPod(t, client, pod, cpuPatch("w", "30m"), metav1.PatchOptions{}, "dynamic")
	require.NoError(t, err)
}
