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
	"fmt"
	"strings"

	"k8s.io/apiserver/pkg/admission"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
	"k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission"
)

// admitDynamic mounts the service account token in added containers if the pod has a token volume.
// A manifest cannot specify this mount, because the volume name has a random suffix.
func (s *Plugin) admitDynamic(a admission.Attributes) error {
	pod, added, err := addedContainers(a)
	if err != nil || len(added) == 0 || !s.MountServiceAccountToken || !hasTokenVolume(pod) {
		return err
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

// validateDynamic validates that added containers reference only the service account's mountable
// secrets. The check includes the volumes that they mount, because a volume may predate the
// enforcement of mountable secrets.
func (s *Plugin) validateDynamic(a admission.Attributes) error {
	pod, added, err := addedContainers(a)
	if err != nil || len(added) == 0 {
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
	for _, volume := range pod.Spec.Volumes {
		if mountsVolume(partial.Spec.Containers, volume.Name) {
			partial.Spec.Volumes = append(partial.Spec.Volumes, volume)
		}
	}
	if err := s.limitSecretReferences(serviceAccount, partial); err != nil {
		return admission.NewForbidden(a, err)
	}
	return nil
}

// addedContainers returns the updated pod and the indices of its added containers.
func addedContainers(a admission.Attributes) (*api.Pod, []int, error) {
	pod, oldPod, err := podadmission.PodsOf(a)
	if err != nil {
		return nil, nil, err
	}
	return pod, pods.DiffContainers(pod.Spec.Containers, oldPod.Spec.Containers).Added, nil
}

func copyContainers(pod *api.Pod, indices []int) []api.Container {
	var containers []api.Container
	for _, i := range indices {
		containers = append(containers, *pod.Spec.Containers[i].DeepCopy())
	}
	return containers
}

func hasTokenVolume(pod *api.Pod) bool {
	for _, volume := range pod.Spec.Volumes {
		if strings.HasPrefix(volume.Name, ServiceAccountVolumeName+"-") {
			return true
		}
	}
	return false
}

func mountsVolume(containers []api.Container, volume string) bool {
	for _, container := range containers {
		for _, mount := range container.VolumeMounts {
			if mount.Name == volume {
				return true
			}
		}
	}
	return false
}
