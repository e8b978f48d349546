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
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// killRecorder records the pod of the last call to KillPod.
type killRecorder struct {
	kubecontainer.Runtime
	pod *v1.Pod
}

func (r *killRecorder) KillPod(_ context.Context, pod *v1.Pod, _ kubecontainer.Pod, _ *int64) error {
	r.pod = pod
	return nil
}

// The runtime manager reports an interruption only if the pod shows the container as temporary.
func TestTerminationWithAllocationThatIsNewerThanItsPod(t *testing.T) {
	tCtx, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	recorder := &killRecorder{Runtime: kl.containerRuntime}
	kl.containerRuntime = recorder
	kl.podManager.AddPod(podWithCommand())
	stale := podWithCommand()
	stale.Status.Conditions = nil

	require.NoError(t, kl.killPodAndOperations(tCtx, stale, asDynamic(stale, statusOfMain(), nil), kubecontainer.Pod{}, nil))
	assert.True(t, podcontainers.IsTemporary(recorder.pod, "command"))
}
