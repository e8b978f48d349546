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
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

func TestMaxPodCgroup(t *testing.T) {
	config := func(shares uint64, quota, memory int64, high string) *cm.ResourceConfig {
		return &cm.ResourceConfig{CPUShares: &shares, CPUQuota: &quota, Memory: &memory, Unified: map[string]string{"memory.high": high}}
	}
	assert.Equal(t, config(4, 20, 200, "100"), maxPodCgroup(config(2, 20, 100, "99"), config(4, 10, 200, "100")))
	assert.Equal(t, config(4, noLimit, noLimit, "max"), maxPodCgroup(config(4, noLimit, 100, "max"), config(2, 10, noLimit, "100")))
}

const mebibyte = 1 << 20

// fakeMemoryCgroup is a pod cgroup that uses 100Mi.
type fakeMemoryCgroup struct{ knownPodCgroup }

func (*fakeMemoryCgroup) GetPodCgroupMemoryUsage(*v1.Pod) (uint64, error)     { return 100 * mebibyte, nil }
func (*fakeMemoryCgroup) GetPodContainerName(*v1.Pod) (cm.CgroupName, string) { return nil, "pod" }

type fakeMemoryManager struct{ cm.ContainerManager }

func (fakeMemoryManager) NewPodContainerManager() cm.PodContainerManager { return &fakeMemoryCgroup{} }

// setSharedMemory creates memory.stat files with the given mebibytes of shared memory.
func setSharedMemory(t *testing.T, format string, cgroups map[string]int64) {
	original := memoryCgroupRoots
	t.Cleanup(func() { memoryCgroupRoots = original })
	memoryCgroupRoots = []string{t.TempDir()}
	for cgroup, shmem := range cgroups {
		dir := filepath.Join(memoryCgroupRoots[0], cgroup)
		require.NoError(t, os.MkdirAll(dir, 0700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "memory.stat"), fmt.Appendf(nil, format, shmem*mebibyte), 0600))
	}
}

func TestNextPodMemoryLimit(t *testing.T) {
	// The values are in mebibytes. If want is zero, the limit cannot change.
	for name, tc := range map[string]struct {
		current, limit, unreleased, want int64
		isPodLevel                       bool
	}{
		"limit removed":                      {current: 200, limit: noLimit, want: noLimit},
		"increase":                           {current: 50, limit: 100, want: 100},
		"decrease above usage":               {current: 200, limit: 101, want: 101},
		"decrease to usage":                  {current: 200, limit: 100},
		"first limit below usage":            {current: noLimit, limit: 50},
		"unreleased memory":                  {current: 300, limit: 120, unreleased: 50, want: 170},
		"unreleased memory above the limit":  {current: 150, limit: 120, unreleased: 50, want: 150},
		"increase with unreleased memory":    {current: 100, limit: 120, unreleased: 50, want: 120},
		"first limit with unreleased memory": {current: noLimit, limit: 60, unreleased: 50, want: 110},
		"pod-level limit":                    {current: 300, limit: 120, unreleased: 50, isPodLevel: true, want: 120},
	} {
		t.Run(name, func(t *testing.T) {
			bytes := func(mebibytes int64) int64 { return max(mebibytes*mebibyte, noLimit) }
			setSharedMemory(t, "shmem %d\n", map[string]int64{"pod": tc.unreleased})
			pod := &v1.Pod{}
			if tc.isPodLevel {
				pod.Spec.Resources = &v1.ResourceRequirements{Limits: v1.ResourceList{v1.ResourceMemory: *resource.NewQuantity(bytes(tc.limit), resource.BinarySI)}}
			}
			m := &kubeGenericRuntimeManager{containerManager: fakeMemoryManager{}}
			pcm := &fakeMemoryCgroup{knownPodCgroup{config: &cm.ResourceConfig{Memory: new(bytes(tc.current))}}}
			limit, err := m.nextPodMemoryLimit(pcm, pod, &kubecontainer.PodStatus{}, bytes(tc.limit))
			assert.Equal(t, bytes(tc.want), limit)
			assert.Equal(t, tc.want == 0, err != nil, "error: %v", err)
		})
	}
}

func TestGetUnreleasedMemory(t *testing.T) {
	formats := map[string]string{"v1": "shmem 0\ntotal_shmem %d\n", "v2": "shmem %d\n"}
	podStatus := &kubecontainer.PodStatus{}
	podStatus.RemovedContainerStatuses = []*kubecontainer.Status{
		{ID: kubecontainer.ContainerID{ID: "id-exited"}, State: kubecontainer.ContainerStateExited},
		{ID: kubecontainer.ContainerID{ID: "id-terminating"}, State: kubecontainer.ContainerStateRunning},
	}
	for name, tc := range map[string]struct {
		shmem map[string]int64
		want  int64
	}{
		"no shared memory":             {map[string]int64{"pod": 0}, 0},
		"files of an exited container": {map[string]int64{"pod": 60, "pod/id-main": 0}, 60},
		"files of running containers":  {map[string]int64{"pod": 60, "pod/id-main": 40, "pod/id-terminating": 20}, 0},
		"cgroup outlasts the exit":     {map[string]int64{"pod": 70, "pod/id-main": 10, "pod/cri-id-exited.scope": 60}, 60},
	} {
		for version, format := range formats {
			t.Run(name+" with cgroup "+version, func(t *testing.T) {
				setSharedMemory(t, format, tc.shmem)
				m := &kubeGenericRuntimeManager{containerManager: fakeMemoryManager{}}
				assert.Equal(t, tc.want*mebibyte, m.GetUnreleasedMemory(&v1.Pod{}, podStatus))
			})
		}
	}
}
