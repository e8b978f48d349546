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
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/test/utils/ktesting"
)

type fakeRetainedContainers struct {
	kubecontainer.RuntimeHelper
	retained []*kubecontainer.Status
}

func (f *fakeRetainedContainers) GetRemovedContainers(types.UID) (retained, unretained []*kubecontainer.Status) {
	return f.retained, nil
}

func TestEvictRetainedContainers(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	for name, tc := range map[string]struct {
		policy   kubecontainer.GCPolicy
		evictAll bool
		want     []string
	}{
		"no limit":         {kubecontainer.GCPolicy{MaxContainers: -1}, false, []string{"dead", "recent", "old"}},
		"within the limit": {kubecontainer.GCPolicy{MaxContainers: 3}, false, []string{"dead", "recent", "old"}},
		"over the limit":   {kubecontainer.GCPolicy{MaxContainers: 2}, false, []string{"dead", "recent"}},
		"disk pressure":    {kubecontainer.GCPolicy{MaxContainers: -1}, true, []string{"dead"}},
		"minimum age":      {kubecontainer.GCPolicy{MaxContainers: -1, MinAge: 90 * time.Minute}, true, []string{"dead", "recent"}},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx := ktesting.Init(t)
			runtime, _, m, err := createTestRuntimeManager(tCtx)
			require.NoError(t, err)
			_, containers := makeAndSetFakePod(tCtx, m, runtime, makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "dead"}, {Name: "recent"}, {Name: "old"}}))
			helper, units := &fakeRetainedContainers{RuntimeHelper: m.runtimeHelper}, containersByEvictUnit{}
			for i, c := range containers {
				units[evictUnit{uid: "uid", name: c.Metadata.Name}] = []containerGCInfo{{id: c.Id}}
				if i > 0 {
					helper.retained = append(helper.retained, &kubecontainer.Status{ID: kubecontainer.ContainerID{ID: c.Id}, FinishedAt: time.Now().Add(-time.Duration(i) * time.Hour)})
				}
			}
			m.runtimeHelper, tc.policy.MaxPerPodContainer = helper, 1
			m.containerGC.evictRemovedContainers(tCtx, tc.policy, tc.evictAll, units)
			var remaining []string
			for _, c := range runtime.Containers {
				remaining = append(remaining, c.Metadata.Name)
			}
			assert.ElementsMatch(t, tc.want, remaining)
			assert.Len(t, units, len(tc.want))
		})
	}
}
