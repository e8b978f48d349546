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
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	remotecommandserver "k8s.io/cri-streaming/pkg/streaming/remotecommand"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
	"k8s.io/kubernetes/pkg/kubelet/kuberuntime"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/mount-utils"
)

func TestRemoveOrphanedContainerDirs(t *testing.T) {
	tCtx, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	kl.podLogsDirectory = t.TempDir()
	pod := podWithUIDNameNsSpec("uid", "p", "ns", v1.PodSpec{Containers: []v1.Container{{Name: "main"}}})
	subPaths := kl.getPodVolumeSubpathsDir(pod.UID)
	var dirs []string
	var mounts []mount.MountPoint
	for _, name := range []string{"main", "deleted", "retained", "never-created", "without-mounts", "terminating"} {
		dir := kl.getPodContainerDir(pod.UID, name)
		if name == "without-mounts" {
			dir = filepath.Join(subPaths, "volume", name)
		}
		dirs = append(dirs, dir)
		subPath := filepath.Join(subPaths, "volume", name, "0")
		dirs = append(dirs, subPath)
		mounts = append(mounts, mount.MountPoint{Path: subPath})
	}
	for _, dir := range dirs {
		require.NoError(t, os.MkdirAll(dir, 0o750))
	}
	logDir := kuberuntime.BuildContainerLogsDirectory(kl.podLogsDirectory, pod.Namespace, pod.Name, pod.UID, "never-created")
	require.NoError(t, os.MkdirAll(logDir, 0o750))
	mounter := mount.NewFakeMounter(mounts)
	kl.mounter = mounter

	kl.removeOrphanedContainerDirs(tCtx.Logger(), pod, asDynamic(pod, &kubecontainer.PodStatus{ContainerStatuses: []*kubecontainer.Status{
		{Name: "retained", State: kubecontainer.ContainerStateExited},
		{Name: "terminating", State: kubecontainer.ContainerStateRunning},
	}}, nil))

	var left []string
	for _, dir := range dirs {
		if _, err := os.Stat(dir); err == nil {
			left = append(left, dir)
		}
	}
	if diff := cmp.Diff([]string{dirs[0], dirs[1], dirs[4], dirs[10], dirs[11]}, left); diff != "" {
		t.Errorf("directories (-want +got):\n%s", diff)
	}
	assert.NoDirExists(t, filepath.Join(subPaths, "volume", "deleted"))
	assert.NoDirExists(t, logDir)
	assert.Len(t, mounter.MountPoints, 2, "mounts")
}

// attachingRuntime records the tty and stderr arguments of GetAttach.
type attachingRuntime struct {
	*containertest.FakeRuntime
	tty, stderr bool
}

func (r *attachingRuntime) GetContainerStatus(context.Context, types.UID, kubecontainer.ContainerID) (*kubecontainer.Status, error) {
	return &kubecontainer.Status{TTY: true}, nil
}

func (r *attachingRuntime) GetAttach(_ context.Context, _ kubecontainer.ContainerID, _, _, stderr, tty bool) (*url.URL, error) {
	r.stderr = stderr
	r.tty = tty
	return &url.URL{}, nil
}

func (r *attachingRuntime) GetExec(context.Context, kubecontainer.ContainerID, []string, bool, bool, bool, bool) (*url.URL, error) {
	return &url.URL{}, nil
}

func (r *attachingRuntime) GetPortForward(context.Context, string, string, types.UID, []int32) (*url.URL, error) {
	return &url.URL{}, nil
}

func TestAttachToTerminatingContainer(t *testing.T) {
	tCtx, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	pod := podWithUIDNameNsSpec("uid", "p", "ns", v1.PodSpec{Containers: []v1.Container{{Name: "main"}}})
	kl.podManager.SetPods([]*v1.Pod{pod})
	testKubelet.fakeRuntime.PodList = []*containertest.FakePod{{Pod: &kubecontainer.Pod{
		ID: pod.UID, Name: pod.Name, Namespace: pod.Namespace,
		Containers: []*kubecontainer.Container{{Name: "w", ID: kubecontainer.ContainerID{Type: "test", ID: "w"}}},
	}}}
	runtime := &attachingRuntime{FakeRuntime: testKubelet.fakeRuntime}
	kl.containerRuntime = runtime
	kl.streamingRuntime = runtime

	_, err := kl.GetAttach(tCtx, kubecontainer.GetPodFullName(pod), pod.UID, "w", remotecommandserver.Options{Stderr: true})
	require.NoError(t, err)
	assert.True(t, runtime.tty, "attach should use the TTY setting of the removed container")
	assert.False(t, runtime.stderr, "stderr should be disabled, because runtimes reject it together with a TTY")
	_, err = kl.GetAttach(tCtx, kubecontainer.GetPodFullName(pod), pod.UID, "gone", remotecommandserver.Options{})
	require.ErrorContains(t, err, "not found")
}

// With the feature gate disabled, the kubelet treats a container that is not in the pod spec as
// upstream does.
func TestRemovedContainerWithGateDisabled(t *testing.T) {
	tCtx, testKubelet := newDynamicKubelet(t, false)
	kl := testKubelet.kubelet
	runtime := &attachingRuntime{FakeRuntime: testKubelet.fakeRuntime}
	kl.containerRuntime = runtime
	kl.streamingRuntime = runtime
	pod := podOfContainers("main")
	pod.Spec.NodeName = testKubeletHostname
	pod.Spec.HostNetwork = true
	pod.Status.ContainerStatuses = []v1.ContainerStatus{
		{Name: "w", ContainerID: "test://w", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}},
		{Name: "stopped", ContainerID: "test://stopped", State: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}},
	}
	kl.podManager.SetPods([]*v1.Pod{pod})
	testKubelet.fakeRuntime.PodList = []*containertest.FakePod{{Pod: &kubecontainer.Pod{
		ID: pod.UID, Name: pod.Name, Namespace: pod.Namespace,
		Containers: []*kubecontainer.Container{{Name: "w", ID: kubecontainer.ContainerID{Type: "test", ID: "w"}}},
	}}}

	podStatus := &kubecontainer.PodStatus{ID: pod.UID, ContainerStatuses: []*kubecontainer.Status{
		{Name: "main", State: kubecontainer.ContainerStateRunning}, {Name: "w", State: kubecontainer.ContainerStateRunning},
		{Name: "created", State: kubecontainer.ContainerStateCreated},
	}}
	dir := kl.getPodContainerDir(pod.UID, "stopped")
	require.NoError(t, os.MkdirAll(dir, 0o750))
	_, _, err := kl.SyncPod(tCtx, kubetypes.SyncPodUpdate, pod, nil, podStatus)
	require.NoError(t, err)
	assert.DirExists(t, dir)
	status, _ := kl.statusManager.GetPodStatus(pod.UID)
	require.Len(t, status.ContainerStatuses, 1)
	assert.Equal(t, "main", status.ContainerStatuses[0].Name)

	_, err = kl.GetAttach(tCtx, kubecontainer.GetPodFullName(pod), pod.UID, "w", remotecommandserver.Options{})
	require.EqualError(t, err, "container w not found in pod p_ns")
}

func (f *fakePodWorkers) IsDynamicPod(types.UID) bool { return false }

func (f *fakePodWorkers) WillSeeRuntimeChanges(types.UID) bool { return false }

func (f *fakePodWorkers) RequestSync(types.UID) {}
