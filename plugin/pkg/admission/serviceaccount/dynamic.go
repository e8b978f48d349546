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

package serviceaccount

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/admission"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
	"k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission"
)

// admitDynamic mounts the service account token in added containers if the pod has a token volume.
// A manifest cannot specify this mount, because the volume name has a random suffix.
func (s *Plugin) admitDynamic(a admission.Attributes) error {
	pod, oldPod, err := podadmission.PodsOf(a)
	if err != nil {
		return err
	}
	// Validation would reject the removal of a mounted volume with a less helpful error.
	if err := validateTokenVolumeUnchanged(a, pod, oldPod); err != nil {
		return err
	}
	added := pods.DiffContainers(pod.Spec.Containers, oldPod.Spec.Containers).Added
	if len(added) == 0 || !s.MountServiceAccountToken || !slices.ContainsFunc(pod.Spec.Volumes, isTokenVolume) {
		return nil
	}
	serviceAccount, err := s.getServiceAccount(a.GetNamespace(), pod.Spec.ServiceAccountName)
	if err != nil {
		return admission.NewForbidden(a, fmt.Errorf("error looking up service account %s/%s: %w", a.GetNamespace(), pod.Spec.ServiceAccountName, err))
	}
	if !shouldAutomount(serviceAccount, pod) {
		return nil
	}
	// mountServiceAccountToken reuses the pod's existing token volume.
	partial := &api.Pod{Spec: api.PodSpec{Volumes: pod.Spec.Volumes, Containers: copyContainers(pod, added)}}
	s.mountServiceAccountToken(serviceAccount, partial)
	for n, i := range added {
		pod.Spec.Containers[i].VolumeMounts = partial.Spec.Containers[n].VolumeMounts
	}
	return nil
}

// validateDynamic validates the credentials in added volumes, and that added containers and volumes
// reference only the service account's mountable secrets. That check includes the volumes that
// added containers mount, because a volume may predate the enforcement of mountable secrets.
func (s *Plugin) validateDynamic(ctx context.Context, a admission.Attributes) error {
	pod, oldPod, err := podadmission.PodsOf(a)
	if err != nil {
		return err
	}
	if err := validateTokenVolumeUnchanged(a, pod, oldPod); err != nil {
		return err
	}
	added := pods.DiffContainers(pod.Spec.Containers, oldPod.Spec.Containers).Added
	volumes := pods.DiffVolumes(pod.Spec.Volumes, oldPod.Spec.Volumes)
	if len(added) == 0 && len(volumes.Added) == 0 {
		return nil
	}
	if err := s.authorizeAddedCredentials(ctx, a, pod, oldPod); err != nil {
		return err
	}
	if len(pod.Spec.ServiceAccountName) == 0 {
		return admission.NewForbidden(a, fmt.Errorf("no service account specified for pod %s/%s", a.GetNamespace(), pod.Name))
	}
	serviceAccount, err := s.getServiceAccount(a.GetNamespace(), pod.Spec.ServiceAccountName)
	if err != nil {
		return admission.NewForbidden(a, fmt.Errorf("error looking up service account %s/%s: %w", a.GetNamespace(), pod.Spec.ServiceAccountName, err))
	}
	if !s.enforceMountableSecrets(serviceAccount) {
		return nil
	}
	partial := &api.Pod{Spec: api.PodSpec{Containers: copyContainers(pod, added)}}
	mounted := sets.New[string]()
	for _, i := range added {
		maps.Copy(mounted, pods.MountedVolumes(&pod.Spec.Containers[i]))
	}
	for i, volume := range pod.Spec.Volumes {
		if volumes.Old[i] == nil || mounted.Has(volume.Name) {
			partial.Spec.Volumes = append(partial.Spec.Volumes, volume)
		}
	}
	if err := s.limitSecretReferences(serviceAccount, partial); err != nil {
		return admission.NewForbidden(a, err)
	}
	return nil
}

func copyContainers(pod *api.Pod, indices []int) []api.Container {
	var containers []api.Container
	for _, i := range indices {
		containers = append(containers, *pod.Spec.Containers[i].DeepCopy())
	}
	return containers
}
