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

package dynamiccontainers

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/rest"
)

// ContainerVolumePrefix begins the name of each volume that Mount creates. Remove, Replace and
// Prune remove such a volume together with the last container that uses it.
const ContainerVolumePrefix = "dynamic-volume-"

// Mount mounts a new volume into the container at the path, and returns that volume. Pass the
// volume to WithVolumes. The source must be a ConfigMap, Secret, projected, emptyDir or image
// volume.
func Mount(container *v1.Container, path string, source v1.VolumeSource) v1.Volume {
	name := generateVolumeName()
	container.VolumeMounts = append(container.VolumeMounts, v1.VolumeMount{Name: name, MountPath: path})
	return v1.Volume{Name: name, VolumeSource: source}
}

func generateVolumeName() string {
	return ContainerVolumePrefix + rand.String(8)
}

// WithVolumes returns a client whose Run, Add and Replace also add the volumes in the same update.
// Its Apply sets the volumes that the field manager owns. Adding a volume requires the
// DynamicNodeLocalEphemeralVolumes feature gate.
func (c Client) WithVolumes(volumes ...v1.Volume) Client {
	c.volumes = volumes
	return c
}

// ownTokenVolume gives the pod's service account token volume a field manager. Admission adds that
// volume without one, and server-side apply deletes the whole list along with its last owned item.
// This project's API server prevents that on its own, but the client also supports others.
func (c Client) ownTokenVolume(ctx context.Context, pod *v1.Pod) error {
	c.FieldManager = "dynamic-containers-token-volume"
	i := slices.IndexFunc(pod.Spec.Volumes, func(v v1.Volume) bool { return strings.HasPrefix(v.Name, "kube-api-access-") })
	if i < 0 || slices.ContainsFunc(pod.ManagedFields, func(e metav1.ManagedFieldsEntry) bool { return e.Manager == c.FieldManager }) {
		return nil
	}
	_, err := c.apply(ctx, pod, nil, map[string]any{"volumes": []map[string]string{{"name": pod.Spec.Volumes[i].Name}}})
	return err
}

// usesVolume returns true if one of the containers mounts the volume, or reads variables from it.
func usesVolume(containers []v1.Container, name string) bool {
	return slices.ContainsFunc(containers, func(c v1.Container) bool {
		return slices.ContainsFunc(c.VolumeMounts, func(m v1.VolumeMount) bool { return m.Name == name }) ||
			slices.ContainsFunc(c.Env, func(e v1.EnvVar) bool {
				return e.ValueFrom != nil && e.ValueFrom.FileKeyRef != nil && e.ValueFrom.FileKeyRef.VolumeName == name
			})
	})
}

// mayHaveVolumes returns false if the pod has the named container, and that container has no volume
// from Mount.
func mayHaveVolumes(pod *v1.Pod, name string) bool {
	c := FindContainer(pod.Spec.Containers, name)
	return c == nil || slices.ContainsFunc(c.VolumeMounts, func(m v1.VolumeMount) bool { return strings.HasPrefix(m.Name, ContainerVolumePrefix) })
}

// volumePatch returns the JSON patch operations that remove and add volumes.
func volumePatch(pod *v1.Pod, removed []string, added []v1.Volume) (operations []jsonPatchOperation) {
	const volumes = "/spec/volumes"
	// Iterate backward so that the lower indices stay valid.
	for i, volume := range slices.Backward(pod.Spec.Volumes) {
		if path := fmt.Sprintf("%s/%d", volumes, i); slices.Contains(removed, volume.Name) {
			operations = append(operations, jsonPatchOperation{Op: "test", Path: path + "/name", Value: volume.Name}, jsonPatchOperation{Op: "remove", Path: path})
		}
	}
	if len(added) > 0 && len(pod.Spec.Volumes) == 0 {
		operations = append(operations,
			jsonPatchOperation{Op: "test", Path: volumes, Value: json.RawMessage("null")},
			jsonPatchOperation{Op: "add", Path: volumes, Value: json.RawMessage("[]")})
	}
	for i := range added {
		operations = append(operations, jsonPatchOperation{Op: "add", Path: volumes + "/-", Value: &added[i]})
	}
	return operations
}

// VolumeStatus is an entry of status.volumeStatuses, which the published 1.37 types lack.
type VolumeStatus struct {
	Name string `json:"name"`
	// HostPhase is "Pending", "HostMounted" or "Unmounting".
	HostPhase string `json:"hostPhase"`
}

// GetVolumeStatuses gets the current status.volumeStatuses of the pod with the REST client of
// core/v1. The result is empty unless the DynamicNodeLocalEphemeralVolumes feature gate is enabled.
// If the pod was deleted or recreated, GetVolumeStatuses returns a NotFound error.
func GetVolumeStatuses(ctx context.Context, client rest.Interface, pod *v1.Pod) ([]VolumeStatus, error) {
	data, err := client.Get().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SetHeader("Accept", "application/json").Do(ctx).Raw()
	if err != nil {
		return nil, err
	}
	var current struct {
		Metadata struct{ UID string }
		Status   struct{ VolumeStatuses []VolumeStatus }
	}
	if err := json.Unmarshal(data, &current); err != nil {
		return nil, err
	}
	if current.Metadata.UID != string(pod.UID) {
		return nil, apierrors.NewNotFound(v1.Resource("pods"), pod.Name)
	}
	return current.Status.VolumeStatuses, nil
}
