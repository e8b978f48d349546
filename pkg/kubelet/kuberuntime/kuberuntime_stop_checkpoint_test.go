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
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// fakeStopHelper provides the directory of a dynamic pod, and counts hook runs.
type fakeStopHelper struct {
	kubecontainer.RuntimeHelper
	dir   string
	hooks int
}

func (f *fakeStopHelper) GetPodDir(types.UID) string  { return f.dir }
func (f *fakeStopHelper) IsDynamicPod(types.UID) bool { return true }
func (f *fakeStopHelper) Run(context.Context, kubecontainer.ContainerID, *v1.Pod, *v1.Container, *v1.LifecycleHandler) (string, error) {
	f.hooks++
	return "", nil
}

func TestStopResumesAfterKubeletRestart(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	for name, tc := range map[string]struct {
		id                         string
		corrupt                    bool
		gracePeriod, wantRemaining int64
		wantHooks                  int
	}{
		"same container":       {id: "1", gracePeriod: 30, wantRemaining: 20, wantHooks: 1},
		"shorter grace period": {id: "1", gracePeriod: 5, wantRemaining: 5, wantHooks: 1},
		"another attempt":      {id: "2", gracePeriod: 30, wantRemaining: 30, wantHooks: 2},
		"corrupt checkpoint":   {id: "1", corrupt: true, gracePeriod: 30, wantRemaining: 30, wantHooks: 2},
	} {
		t.Run(name, func(t *testing.T) {
			helper := &fakeStopHelper{dir: t.TempDir()}
			synctest.Test(t, func(t *testing.T) {
				pod := &v1.Pod{}
				c := &v1.Container{Name: "a", Lifecycle: &v1.Lifecycle{}}
				m := &kubeGenericRuntimeManager{runtimeHelper: helper, runner: helper}
				require.NoError(t, m.runPreStopHook(t.Context(), pod, kubecontainer.ContainerID{ID: "1"}, c, 30))
				if tc.corrupt {
					require.NoError(t, os.WriteFile(m.stopCheckpointPath(pod, c.Name), []byte("{"), 0600))
				}
				time.Sleep(10 * time.Second)

				m = &kubeGenericRuntimeManager{runtimeHelper: helper, runner: helper}
				id := kubecontainer.ContainerID{ID: tc.id}
				require.NoError(t, m.runPreStopHook(t.Context(), pod, id, c, tc.gracePeriod))
				assert.Equal(t, tc.wantHooks, helper.hooks)
				assert.Equal(t, tc.wantRemaining, m.remainingGracePeriod(klog.Background(), pod, c.Name, id, tc.gracePeriod))
			})
		})
	}
}

// blockStopCheckpoint makes each write of the checkpoint fail, even for root.
func blockStopCheckpoint(t *testing.T, path string) (unblock func()) {
	require.NoError(t, os.MkdirAll(path+".tmp", 0750))
	return func() { require.NoError(t, os.Remove(path+".tmp")) }
}

func TestUnwrittenStopCheckpoint(t *testing.T) {
	for name, tc := range map[string]struct {
		isWritableAgain, isDeleted bool
		wantInMemory, wantOnDisk   bool
	}{
		"the disk stays full":      {wantInMemory: true},
		"the disk has space again": {isWritableAgain: true, wantOnDisk: true},
		"the container is deleted": {isDeleted: true},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, f := startCommand(t, podcontainers.TemporaryLogged)
			id := f.status(tCtx).ID
			path := f.m.stopCheckpointPath(f.pod, "command")
			unblock := blockStopCheckpoint(t, path)
			require.NoError(t, f.m.killContainer(tCtx, f.pod, id, "command", "", reasonLivenessProbe, nil, nil))
			if tc.isWritableAgain {
				unblock()
			}
			if tc.isDeleted {
				require.NoError(t, f.m.runtimeService.RemoveContainer(tCtx, id.ID))
			}

			require.NoError(t, f.m.GarbageCollect(tCtx, kubecontainer.GCPolicy{MinAge: time.Hour, MaxPerPodContainer: -1, MaxContainers: -1}, false, false))

			_, isInMemory := f.m.unwrittenStopCheckpoints.Load(path)
			assert.Equal(t, tc.wantInMemory, isInMemory, "in memory")
			next := &kubeGenericRuntimeManager{runtimeHelper: f.m.runtimeHelper}
			assert.Equal(t, tc.wantOnDisk, next.readStopCheckpoint(tCtx.Logger(), f.pod, "command", id).Interrupted, "the next kubelet knows the stop")
			otherAttempt := kubecontainer.ContainerID{ID: "other"}
			assert.False(t, f.m.readStopCheckpoint(tCtx.Logger(), f.pod, "command", otherAttempt).Interrupted, "another attempt")
		})
	}
}
