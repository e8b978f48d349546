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

package pod

import (
	"fmt"
	"strconv"

	"k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/validation"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
	"k8s.io/kubernetes/pkg/features"
)

// validateLogContainer returns the name of the container to read logs from. In addition to the
// containers in the spec, it accepts removed containers that are still in the pod's status.
func validateLogContainer(container string, pod *api.Pod) (string, error) {
	if removedContainerStatus(pod, container) != nil {
		return container, nil
	}
	return validateContainer(container, pod)
}

// validateStreamContainer returns the name of the container for an exec or attach request. It
// accepts a removed container that is still running.
func validateStreamContainer(container string, pod *api.Pod) (string, error) {
	status := removedContainerStatus(pod, container)
	switch {
	case status == nil:
		return validateContainer(container, pod)
	case status.State.Running != nil:
		return container, nil
	case status.State.Terminated != nil:
		return "", errors.NewBadRequest(fmt.Sprintf("container %s was removed from pod %s and has terminated; only its logs are available", container, pod.Name))
	default:
		return "", errors.NewBadRequest(fmt.Sprintf("container %s was removed from pod %s and is not running", container, pod.Name))
	}
}

// removedContainerStatus returns the status of the named container if it is no longer in the spec.
// It returns nil if there is no such status or the feature gate is disabled.
func removedContainerStatus(pod *api.Pod, container string) *api.ContainerStatus {
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) || podHasContainerWithName(pod, container) {
		return nil
	}
	// Names in the status are not validated, and the name becomes part of a URL on the kubelet.
	if len(validation.IsDNS1123Label(container)) > 0 {
		return nil
	}
	return pods.FindStatus(pod.Status.ContainerStatuses, container)
}

// allocatedPort returns the first port declared by an allocated container, so that an unallocated
// container does not receive proxied requests. It returns "" if there is no such port or the
// feature gate is disabled.
func allocatedPort(pod *api.Pod) string {
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) {
		return ""
	}
	for i := range pod.Spec.Containers {
		container := &pod.Spec.Containers[i]
		status := pods.FindStatus(pod.Status.ContainerStatuses, container.Name)
		if len(container.Ports) == 0 || status == nil || pods.StateOf(pod, status) != podcontainers.Allocated {
			continue
		}
		return strconv.Itoa(int(container.Ports[0].ContainerPort))
	}
	return ""
}
