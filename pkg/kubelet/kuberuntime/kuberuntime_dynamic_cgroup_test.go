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

	"github.com/stretchr/testify/assert"
	v1 "k8s.io/api/core/v1"
	"k8s.io/kubernetes/pkg/kubelet/cm"
)

func TestMaxPodCgroup(t *testing.T) {
	config := func(shares uint64, quota, memory int64, high string) *cm.ResourceConfig {
		return &cm.ResourceConfig{CPUShares: &shares, CPUQuota: &quota, Memory: &memory, Unified: map[string]string{"memory.high": high}}
	}
	assert.Equal(t, config(4, 20, 200, "100"), maxPodCgroup(config(2, 20, 100, "99"), config(4, 10, 200, "100")))
	assert.Equal(t, config(4, noLimit, noLimit, "max"), maxPodCgroup(config(4, noLimit, 100, "max"), config(2, 10, noLimit, "100")))
}

// fakeMemoryCgroup is a pod cgroup that uses 100 bytes, of which 40 are reclaimable.
type fakeMemoryCgroup struct{ knownPodCgroup }

func (*fakeMemoryCgroup) GetPodCgroupMemoryUsage(*v1.Pod) (uint64, error)  { return 100, nil }
func (*fakeMemoryCgroup) ReclaimPodMemory(*v1.Pod, uint64) (uint64, error) { return 60, nil }

func TestValidatePodMemoryLimit(t *testing.T) {
	for name, tc := range map[string]struct {
		current, limit int64
		wantErr        bool
	}{
		"limit removed":              {current: 200, limit: noLimit},
		"increase":                   {current: 40, limit: 50},
		"decrease above usage":       {current: 200, limit: 101},
		"decrease into caches":       {current: 200, limit: 61},
		"decrease to what is pinned": {current: 200, limit: 60, wantErr: true},
		"first limit below usage":    {current: noLimit, limit: 50, wantErr: true},
	} {
		t.Run(name, func(t *testing.T) {
			pcm := &fakeMemoryCgroup{knownPodCgroup{config: &cm.ResourceConfig{Memory: &tc.current}}}
			err := validatePodMemoryLimit(pcm, &v1.Pod{}, tc.limit)
			assert.Equal(t, tc.wantErr, err != nil, "error: %v", err)
		})
	}
}
