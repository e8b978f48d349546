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
	"cmp"
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/authentication/user"
	genericapirequest "k8s.io/apiserver/pkg/endpoints/request"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
	"k8s.io/kubernetes/pkg/features"
)

// The name of a volume can be reused as soon as the status no longer lists it. The kubelet may have
// mounted a volume without having reported that yet, and could then mistake a new volume for the
// old one. If the container that mounts such a volume is removed, the API server lists the volume
// until the kubelet has seen the removal.

// reportVolumesOfRemovedContainers ensures that the status lists each volume that a removed
// container mounts.
func reportVolumesOfRemovedContainers(newPod, oldPod *api.Pod) {
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicNodeLocalEphemeralVolumes) {
		return
	}
	mounted := pods.MountedVolumes(pods.DiffContainers(newPod.Spec.Containers, oldPod.Spec.Containers).Removed...)
	names := sets.New[string]()
	for i := range oldPod.Spec.Volumes {
		if volume := &oldPod.Spec.Volumes[i]; pods.IsNodeLocalEphemeral(volume) && mounted.Has(volume.Name) {
			names.Insert(volume.Name)
		}
	}
	ensureVolumeStatuses(newPod, names)
}

// preservePendingVolumes prevents a stale status update from dropping what
// reportVolumesOfRemovedContainers has written.
func preservePendingVolumes(newPod, oldPod *api.Pod) {
	if !pods.IsDynamicallyUpdated(oldPod) || !isStaleStatus(newPod, oldPod) || newPod.Status.Phase != api.PodRunning {
		return
	}
	names := sets.New[string]()
	for _, old := range oldPod.Status.VolumeStatuses {
		if old.HostPhase == api.VolumeHostPhasePending {
			names.Insert(old.Name)
		}
	}
	ensureVolumeStatuses(newPod, names)
}

// preserveOmittedVolumeStatuses keeps status.volumeStatuses if a client drops the field because its
// types lack it. Any client can clear the field with an empty list.
//
// The kubelet clears the field with a patch that sets it to null, which has the same result as a
// patch that replaces the status. A kubelet may lack the credentials of a node, so such a patch is
// also accepted from other users, unless it drops a volume that must still be mounted.
func preserveOmittedVolumeStatuses(ctx context.Context, newPod, oldPod *api.Pod) {
	requester, hasUser := genericapirequest.UserFrom(ctx)
	info, hasInfo := genericapirequest.RequestInfoFrom(ctx)
	if newPod.Status.VolumeStatuses != nil || !hasUser || !hasInfo {
		return
	}
	// The kubelet only patches the status, so this client has dropped the field.
	if info.Verb != "patch" {
		newPod.Status.VolumeStatuses = oldPod.Status.VolumeStatuses
		return
	}
	// A node clears the field on purpose.
	if slices.Contains(requester.GetGroups(), user.NodesGroup) {
		return
	}
	// No kubelet would drop a volume that a running pod still needs.
	if newPod.Status.Phase == api.PodRunning && hasMountedVolume(oldPod) {
		newPod.Status.VolumeStatuses = oldPod.Status.VolumeStatuses
	}
}

// hasMountedVolume returns true if the status reports a volume of the spec as mounted.
func hasMountedVolume(pod *api.Pod) bool {
	return slices.ContainsFunc(pod.Spec.Volumes, func(v api.Volume) bool {
		return slices.Contains(pod.Status.VolumeStatuses, api.PodVolumeStatus{Name: v.Name, HostPhase: api.VolumeHostPhaseHostMounted})
	})
}

// ensureVolumeStatuses lists each named volume as pending, unless it has a status. It modifies
// names.
func ensureVolumeStatuses(pod *api.Pod, names sets.Set[string]) {
	for _, status := range pod.Status.VolumeStatuses {
		names.Delete(status.Name)
	}
	if len(names) == 0 {
		return
	}
	statuses := slices.Clone(pod.Status.VolumeStatuses)
	for name := range names {
		statuses = append(statuses, api.PodVolumeStatus{Name: name, HostPhase: api.VolumeHostPhasePending})
	}
	slices.SortFunc(statuses, func(a, b api.PodVolumeStatus) int { return cmp.Compare(a.Name, b.Name) })
	pod.Status.VolumeStatuses = statuses
}
