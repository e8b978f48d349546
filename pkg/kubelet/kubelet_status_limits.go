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
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/utils/ptr"
)

// pods/dynamic limits the size of a pod, so that etcd accepts its status. The API server cannot
// limit the parts of a status that come from an image or a driver. See extraStatusSize in
// pkg/registry/core/pod.

const (
	// maxImageGroupsSize limits the bytes for the groups that a container has in addition to the
	// pod's supplementalGroups. It fits 32 groups with any IDs.
	maxImageGroupsSize = 32 * 6
	// maxResourceHealthSize limits the bytes for the devices of one reference to a resource claim.
	maxResourceHealthSize = 1024
	// maxHealthMessageLength limits the message of each device if they exceed that size.
	maxHealthMessageLength = 128
)

// limitAddedContainerStatuses limits the size of the statuses of a dynamic pod's added and removed
// containers. The original containers keep the status that they would have in any other pod.
func limitAddedContainerStatuses(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, statuses []v1.ContainerStatus) {
	if !podStatus.Dynamic {
		return
	}
	maxGroupsSize := groupsSize(ptr.Deref(pod.Spec.SecurityContext, v1.PodSecurityContext{}).SupplementalGroups) + maxImageGroupsSize
	for i := range statuses {
		s := &statuses[i]
		isOriginal := podStatus.AddedContainers[s.Name] == 0 && podcontainers.Find(pod.Spec.Containers, s.Name) != nil
		if isOriginal {
			continue
		}
		// A partial list would understate the container's privileges. A missing user is unknown.
		if s.User != nil && s.User.Linux != nil && groupsSize(s.User.Linux.SupplementalGroups) > maxGroupsSize {
			logger.V(4).Info("Omitting the user from the container status because it has too many groups", "pod", klog.KObj(pod), "containerName", s.Name, "groupCount", len(s.User.Linux.SupplementalGroups))
			s.User = nil
		}
		// The list can belong to the previous status.
		s.AllocatedResourcesStatus = slices.Clone(s.AllocatedResourcesStatus)
		for j, health := range s.AllocatedResourcesStatus {
			s.AllocatedResourcesStatus[j] = limitResourceHealth(health)
		}
	}
}

func groupsSize(groups []int64) int {
	return (&v1.LinuxContainerUser{SupplementalGroups: groups}).Size()
}

// limitResourceHealth shortens the messages, and then omits the devices that do not fit into
// maxResourceHealthSize. It omits healthy devices first.
func limitResourceHealth(health v1.ResourceStatus) v1.ResourceStatus {
	if health.Size() <= maxResourceHealthSize {
		return health
	}
	order := []v1.ResourceHealthStatus{v1.ResourceHealthStatusUnhealthy, v1.ResourceHealthStatusUnknown, v1.ResourceHealthStatusHealthy}
	// The managers list devices in random order, which must not change the result.
	devices := slices.SortedFunc(slices.Values(health.Resources), func(a, b v1.ResourceHealth) int {
		return cmp.Or(cmp.Compare(slices.Index(order, a.Health), slices.Index(order, b.Health)), cmp.Compare(a.ResourceID, b.ResourceID))
	})
	for i := range devices {
		if message := devices[i].Message; message != nil {
			devices[i].Message = new(truncateMessage(*message, maxHealthMessageLength))
		}
		health.Resources = devices[:i+1]
		if health.Size() > maxResourceHealthSize {
			health.Resources = devices[:i]
			break
		}
	}
	return health
}

// truncateMessage replaces what follows the first length bytes of the message with an ellipsis.
func truncateMessage(message string, length int) string {
	if len(message) <= length {
		return message
	}
	return strings.ToValidUTF8(message[:length], "") + "..."
}
