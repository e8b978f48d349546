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

package podresize

import (
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/component-helpers/resource"
	"k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
	v1 "k8s.io/kubernetes/pkg/apis/core/v1"
)

// addsOrIncreasesRequests returns true if the update adds a container or increases a request. Other
// updates, such as removals and image changes, must not be denied for lack of capacity, because a
// pod can exceed its node's allocatable resources after the node shrinks.
func addsOrIncreasesRequests(pod, oldPod *core.Pod) bool {
	if pod.Spec.Resources != nil && (oldPod.Spec.Resources == nil || requestsIncrease(pod.Spec.Resources, oldPod.Spec.Resources)) {
		return true
	}
	return containersAddedOrIncreased(pod.Spec.Containers, oldPod.Spec.Containers) ||
		containersAddedOrIncreased(pod.Spec.InitContainers, oldPod.Spec.InitContainers)
}

// validateRemoval returns an error if the update removes containers from a pod on a non-Linux node.
// The kubelet would never allocate that update, which would also block all later updates.
func (p *Plugin) validateRemoval(pod, oldPod *core.Pod, a admission.Attributes) error {
	if len(pods.DiffContainers(pod.Spec.Containers, oldPod.Spec.Containers).Removed) == 0 {
		return nil
	}
	if !p.WaitForReady() {
		return admission.NewForbidden(a, errors.New("not yet ready to handle request"))
	}
	node, err := p.nodeLister.Get(pod.Spec.NodeName)
	if err != nil {
		// The node no longer exists, so its operating system does not matter.
		return nil
	}
	if err := validateLinuxNode(node); err != nil {
		return resizeValidationError(a, err, ReasonUnsupportedPlatform)
	}
	return nil
}

func containersAddedOrIncreased(containers, oldContainers []core.Container) bool {
	return len(pods.DiffContainers(containers, oldContainers).AddedOrChanged(func(c, old *core.Container) bool {
		return requestsIncrease(&c.Resources, &old.Resources)
	})) > 0
}

// requestsIncrease returns true if any request is added or increased.
func requestsIncrease(resources, oldResources *core.ResourceRequirements) bool {
	if apiequality.Semantic.DeepEqual(resources, oldResources) {
		return false
	}
	for name, quantity := range resources.Requests {
		if oldQuantity, found := oldResources.Requests[name]; !found || quantity.Cmp(oldQuantity) > 0 {
			return true
		}
	}
	return false
}

// withQuantities rewrites the node capacity error of an update to pods/dynamic to use resource
// quantities, for example "2210m" of cpu instead of "2210". For other requests, it returns err
// unchanged.
func withQuantities(a admission.Attributes, pod *core.Pod, node *corev1.Node, err error) error {
	podV1 := &corev1.Pod{}
	if a.GetSubresource() != core.PodSubresourceDynamic || v1.Convert_core_Pod_To_v1_Pod(pod, podV1, nil) != nil {
		return err
	}
	requests := resource.PodRequests(podV1, resource.PodResourcesOptions{})
	var exceeded []string
	for _, name := range []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory} {
		if requested, allocatable := requests[name], node.Status.Allocatable[name]; requested.Cmp(allocatable) > 0 {
			exceeded = append(exceeded, fmt.Sprintf("%s, requested: %s, allocatable: %s", name, requested.String(), allocatable.String()))
		}
	}
	return fmt.Errorf("node didn't have enough allocatable resources: %s", strings.Join(exceeded, "; "))
}
