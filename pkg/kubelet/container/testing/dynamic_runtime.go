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

package testing

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// IsDynamicPod returns false.
func (f *FakeRuntimeHelper) IsDynamicPod(types.UID) bool { return false }

// GetAllocatedPod returns the pod.
func (f *FakeRuntimeHelper) GetAllocatedPod(pod *v1.Pod) *v1.Pod { return pod }

// GetRemovedContainers returns no containers.
func (f *FakeRuntimeHelper) GetRemovedContainers(types.UID) (_ *v1.Pod, retained, unretained []*kubecontainer.Status) {
	return nil, nil, nil
}
