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

// fakeMemoryCgroup is a pod cgroup that uses 100 bytes.
type fakeMemoryCgroup struct{ knownPodCgroup }

func (*fakeMemoryCgroup) GetPodCgroupMemoryUsage(*v1.Pod) (uint64, error) { return 100, nil }
func (*fakeMemoryCgroup) GetPodContainerName(*v1.Pod) (cm.CgroupName, string) {
	return nil, "nonexistent"
}

func TestValidatePodMemoryLimit(t *testing.T) {
	for name, tc := range map[string]struct {
		current, limit int64
		wantErr        bool
	}{
		"limit removed":           {200, noLimit, false},
		"increase":                {50, 100, false},
		"decrease above usage":    {200, 101, false},
		"decrease to usage":       {200, 100, true},
		"first limit below usage": {noLimit, 50, true},
	} {
		pcm := &fakeMemoryCgroup{knownPodCgroup{config: &cm.ResourceConfig{Memory: &tc.current}}}
		err := (&kubeGenericRuntimeManager{}).validatePodMemoryLimit(pcm, &v1.Pod{}, tc.limit)
		assert.Equal(t, tc.wantErr, err != nil, "%s: %v", name, err)
	}
}

// busyPodCgroup is a pod cgroup that uses 100Mi.
type busyPodCgroup struct{ cm.PodContainerManager }

func (busyPodCgroup) GetPodCgroupMemoryUsage(*v1.Pod) (uint64, error)     { return 100 << 20, nil }
func (busyPodCgroup) GetPodContainerName(*v1.Pod) (cm.CgroupName, string) { return nil, "pod" }

type busyContainerManager struct{ cm.ContainerManager }

func (busyContainerManager) NewPodContainerManager() cm.PodContainerManager { return busyPodCgroup{} }

func TestGetUnreleasedMemory(t *testing.T) {
	const mebibyte = 1 << 20
	formats := map[string]string{"v1": "shmem 0\ninactive_file 0\ntotal_shmem %d\ntotal_inactive_file %d\n", "v2": "shmem %d\ninactive_file %d\n"}
	podStatus := &kubecontainer.PodStatus{}
	podStatus.RemovedContainerStatuses = []*kubecontainer.Status{
		{ID: kubecontainer.ContainerID{ID: "id-exited"}, State: kubecontainer.ContainerStateExited},
		{ID: kubecontainer.ContainerID{ID: "id-terminating"}, State: kubecontainer.ContainerStateRunning},
	}
	for name, tc := range map[string]struct {
		shmem                map[string]int64
		cache, request, want int64
	}{
		"no shared memory":             {shmem: map[string]int64{"pod": 0}},
		"files of an exited container": {shmem: map[string]int64{"pod": 60, "pod/id-main": 0}, request: 16, want: 60},
		"files of running containers":  {shmem: map[string]int64{"pod": 60, "pod/id-main": 40, "pod/id-terminating": 20}, request: 16},
		"cgroup outlasts the exit":     {shmem: map[string]int64{"pod": 70, "pod/id-main": 10, "pod/cri-id-exited.scope": 60}, request: 16, want: 60},
		"request covers the usage":     {shmem: map[string]int64{"pod": 60}, request: 128},
		"page cache is not in usage":   {shmem: map[string]int64{"pod": 60}, cache: 39, request: 64},
	} {
		for version, format := range formats {
			t.Run(name+" with cgroup "+version, func(t *testing.T) {
				original := memoryCgroupRoots
				t.Cleanup(func() { memoryCgroupRoots = original })
				memoryCgroupRoots = []string{t.TempDir()}
				for cgroup, shmem := range tc.shmem {
					dir := filepath.Join(memoryCgroupRoots[0], cgroup)
					require.NoError(t, os.MkdirAll(dir, 0700))
					require.NoError(t, os.WriteFile(filepath.Join(dir, "memory.stat"), fmt.Appendf(nil, format, shmem*mebibyte, tc.cache*mebibyte), 0600))
				}
				m := &kubeGenericRuntimeManager{containerManager: busyContainerManager{}}
				assert.Equal(t, tc.want*mebibyte, m.GetUnreleasedMemory(&v1.Pod{}, podStatus, tc.request*mebibyte))
			})
		}
	}
}
