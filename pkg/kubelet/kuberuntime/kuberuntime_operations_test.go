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

package kuberuntime

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func TestKillPodStopsEveryContainer(t *testing.T) {
	for name, tc := range map[string]struct {
		gateDisabled, removed bool
		statusErr             error
	}{
		"removed container":                {removed: true},
		"removed container, gate disabled": {removed: true, gateDisabled: true},
		"ContainerStatus fails":            {statusErr: errors.New("timeout")},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, !tc.gateDisabled)
			tCtx := ktesting.Init(t)
			runtime, _, m, err := createTestRuntimeManager(tCtx)
			require.NoError(t, err)
			m.runtimeHelper = &fakeStopHelper{RuntimeHelper: m.runtimeHelper, dir: t.TempDir()}
			pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "a"}})
			_, containers := makeAndSetFakePod(tCtx, m, runtime, pod)
			if tc.removed {
				pod.Spec.Containers[0].Name = "b"
			}
			if tc.statusErr != nil {
				runtime.InjectError("ContainerStatus", tc.statusErr)
			}

			running := kubecontainer.Pod{Containers: []*kubecontainer.Container{{Name: "a", ID: kubecontainer.ContainerID{ID: containers[0].Id}}}}
			require.NoError(t, m.KillPod(tCtx, pod, running, nil))

			assert.Equal(t, runtimeapi.ContainerState_CONTAINER_EXITED, runtime.Containers[containers[0].Id].State)
		})
	}
}
