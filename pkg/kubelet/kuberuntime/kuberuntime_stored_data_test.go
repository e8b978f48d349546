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
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	apitest "k8s.io/cri-api/pkg/apis/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// releasedData has a directory for each release in which a format has grown, with the files that
// its kubelet wrote. Containers outlive an upgrade of the kubelet, so every later release must read
// these files. Never edit or regenerate them.
const releasedData = "testdata/stored"

// releasedContainer returns a runtime container with the labels and annotations in the file.
func releasedContainer(t *testing.T, release, file string) *apitest.FakeContainer {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(releasedData, release, file))
	require.NoError(t, err)
	stored := &apitest.FakeContainer{ContainerStatus: runtimeapi.ContainerStatus{Id: "id", Image: &runtimeapi.ImageSpec{}}}
	require.NoError(t, json.Unmarshal(data, &stored.ContainerStatus))
	return stored
}

func TestReadsReleasedStopCheckpoint(t *testing.T) {
	logger := ktesting.Init(t).Logger()
	m := &kubeGenericRuntimeManager{runtimeHelper: &fakeStopHelper{dir: filepath.Join(releasedData, "dynamic.1", "pod")}}

	got := m.readStopCheckpoint(logger, &v1.Pod{}, "task", kubecontainer.ContainerID{ID: "second-attempt"})

	assert.Equal(t, stopCheckpoint{
		ContainerID:  "second-attempt",
		Deadline:     time.Date(2000, time.January, 1, 0, 0, 30, 0, time.UTC),
		PreStopDone:  true,
		Restart:      true,
		PreviousExit: new(time.Date(1999, time.December, 31, 23, 0, 0, 0, time.UTC)),
	}, got)
}

func TestReadsReleasedRuntimeContainer(t *testing.T) {
	tCtx := ktesting.Init(t)
	runtime, _, m, err := createTestRuntimeManager(tCtx)
	require.NoError(t, err)
	stored := releasedContainer(t, "dynamic.1", "container.json")
	runtime.SetFakeContainers([]*apitest.FakeContainer{stored})

	status := m.toKubeContainerStatus(tCtx, "uid", &stored.ContainerStatus, m.runtimeName)
	assert.Equal(t, "task", status.Name)
	assert.Equal(t, kubecontainer.HashContainer(&v1.Container{Name: "task", Image: "busybox"}), status.Hash, "another hash would restart the container")
	assert.Equal(t, 1, status.RestartCount)
	assert.Equal(t, new(int64(7)), status.Generation)
	assert.True(t, status.TTY)
	assert.Equal(t, []string{"input", "output"}, status.Volumes)
	assert.False(t, status.Temporary)
	assert.Equal(t, v1.TerminationMessageFallbackToLogsOnError, getContainerInfoFromAnnotations(tCtx, stored.Annotations).TerminationMessagePolicy)

	// After a removal, the kubelet has nothing else to stop the container with.
	pod, container, err := m.restoreSpecsFromContainerLabels(tCtx, status.ID)
	require.NoError(t, err)
	assert.Equal(t, &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "pod", Namespace: "ns", UID: "uid", DeletionGracePeriodSeconds: new(int64(20))},
		Spec:       v1.PodSpec{TerminationGracePeriodSeconds: new(int64(30))},
	}, pod)
	assert.Equal(t, &v1.Container{
		Name:                   "task",
		Ports:                  []v1.ContainerPort{{Name: "http", ContainerPort: 8080, Protocol: v1.ProtocolTCP}},
		TerminationMessagePath: "/dev/termination-log",
		Lifecycle:              &v1.Lifecycle{PreStop: &v1.LifecycleHandler{Exec: &v1.ExecAction{Command: []string{"sleep", "1"}}}},
	}, container)
}

func TestReadsReleasedInterruption(t *testing.T) {
	logger := ktesting.Init(t).Logger()
	m := &kubeGenericRuntimeManager{runtimeHelper: &fakeStopHelper{dir: filepath.Join(releasedData, "dynamic.2", "pod")}}
	const id = "pod_ns_uid_0_command_0"

	got := m.readStopCheckpoint(logger, &v1.Pod{}, "command", kubecontainer.ContainerID{ID: id})

	assert.Equal(t, stopCheckpoint{
		ContainerID: id,
		Deadline:    time.Date(2027, time.January, 8, 13, 51, 12, 921877275, time.UTC),
		Interrupted: true,
	}, got)
}

func TestReadsReleasedTemporaryContainers(t *testing.T) {
	for file, wantNoLog := range map[string]bool{"attached.json": true, "logged.json": false} {
		t.Run(file, func(t *testing.T) {
			tCtx := ktesting.Init(t)
			_, _, m, err := createTestRuntimeManager(tCtx)
			require.NoError(t, err)
			stored := releasedContainer(t, "dynamic.2", file)

			status := m.toKubeContainerStatus(tCtx, "uid", &stored.ContainerStatus, m.runtimeName)

			assert.Equal(t, "command", status.Name)
			assert.Equal(t, kubecontainer.HashContainer(&v1.Container{Name: "command", Image: "busybox"}), status.Hash, "another hash would restart the container")
			assert.Equal(t, new(int64(2)), status.Generation)
			assert.True(t, status.Temporary)
			assert.Equal(t, wantNoLog, hasNoLog(stored.Annotations))
		})
	}
}
