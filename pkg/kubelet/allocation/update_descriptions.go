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

package allocation

import (
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// maxDescribedContainers limits the length of condition and event messages.
const maxDescribedContainers = 10

// describeUpdate summarizes the changes from allocatedPod to pod.
func describeUpdate(allocatedPod, pod *v1.Pod) string {
	var parts []string
	diff := kubecontainer.DiffContainers(allocatedPod, pod)
	for _, c := range diff.Added {
		parts = append(parts, describeContainer("added", c, ": "))
	}
	resized := diffResources(allocatedPod, pod)
	for _, c := range resized.containers {
		parts = append(parts, fmt.Sprintf("container %q: %s, allocated %s", c.desired.Name,
			describeRequests(c.desired.Resources.Requests), describeRequests(c.allocated.Resources.Requests)))
	}
	for _, c := range diff.Removed {
		parts = append(parts, describeContainer("removed", c, ": frees "))
	}
	volumes := podcontainers.DiffVolumes(pod.Spec.Volumes, allocatedPod.Spec.Volumes)
	for _, i := range volumes.Added {
		parts = append(parts, fmt.Sprintf("added volume %q", volumes.New[i].Name))
	}
	for _, volume := range volumes.Removed {
		parts = append(parts, fmt.Sprintf("removed volume %q", volume.Name))
	}
	if resized.podLevel && pod.Spec.Resources != nil {
		parts = append(parts, "pod: "+describeRequests(pod.Spec.Resources.Requests))
	}
	if len(parts) == 0 {
		return "pod volumes"
	}
	if more := len(parts) - maxDescribedContainers; more > 0 {
		parts = append(parts[:maxDescribedContainers], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(parts, "; ")
}

func describeContainer(change string, c *v1.Container, beforeRequests string) string {
	description := fmt.Sprintf("%s container %q", change, c.Name)
	if len(c.Resources.Requests) == 0 {
		return description
	}
	return description + beforeRequests + describeRequests(c.Resources.Requests)
}

func describeRequests(requests v1.ResourceList) string {
	if len(requests) == 0 {
		return "no requests"
	}
	var parts []string
	for name, quantity := range requests {
		parts = append(parts, fmt.Sprintf("%s %s", name, quantity.String()))
	}
	slices.Sort(parts)
	return strings.Join(parts, ", ")
}
