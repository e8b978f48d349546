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
	v1 "k8s.io/api/core/v1"
	"k8s.io/kubernetes/pkg/kubelet/cm"
)

// podCgroupConfig returns the configuration of the pod cgroup. A missing value means no limit. All
// values are missing if pods have no cgroups of their own.
func podCgroupConfig(pcm cm.PodContainerManager, pod *v1.Pod, resource v1.ResourceName) (*cm.ResourceConfig, error) {
	config, err := pcm.GetPodCgroupConfig(pod, resource)
	if err != nil {
		return nil, err
	}
	complete := &cm.ResourceConfig{}
	if config != nil {
		*complete = *config
	}
	unlimited := int64(-1)
	switch {
	case resource == v1.ResourceMemory && complete.Memory == nil:
		complete.Memory = &unlimited
	case resource == v1.ResourceCPU && complete.CPUQuota == nil:
		complete.CPUQuota = &unlimited
	}
	if resource == v1.ResourceCPU && complete.CPUShares == nil {
		shares := uint64(cm.MinShares)
		complete.CPUShares = &shares
	}
	return complete, nil
}
