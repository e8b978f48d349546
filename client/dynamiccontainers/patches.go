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
	"encoding/json"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
)

// applyConfiguration converts a container to an apply configuration without the unset fields.
func applyConfiguration(container *v1.Container) (*corev1ac.ContainerApplyConfiguration, error) {
	data, err := json.Marshal(container)
	if err != nil {
		return nil, err
	}
	configuration := &corev1ac.ContainerApplyConfiguration{}
	if err := json.Unmarshal(data, configuration); err != nil {
		return nil, err
	}
	if r := &container.Resources; r.Limits == nil && r.Requests == nil && r.Claims == nil {
		configuration.Resources = nil
	}
	return configuration, nil
}

// removal deletes containers and expiries by name.
type removal struct {
	containers, expiries []string
	discard              bool
	// resourceVersion is a precondition, unless it is empty.
	resourceVersion string
}

// patch returns a strategic merge patch. The patch also deletes the containers' exemptions, and the
// volumes that are orphaned as a result.
func (r removal) patch(pod *v1.Pod) map[string]any {
	spec := map[string]any{"containers": deletions(r.containers)}
	if volumes := OrphanedVolumes(pod, r.containers...); len(volumes) > 0 {
		spec["volumes"] = deletions(volumes)
	}
	// The map must not be nil, because null deletes all entries.
	annotations := map[string]any{}
	// Kubernetes 1.38 does not drop these annotations on its own.
	for _, key := range staleDiscardAnnotations(pod) {
		annotations[key] = nil
	}
	for _, name := range r.expiries {
		annotations[ExpiryAnnotationPrefix+name] = nil
	}
	for _, name := range r.containers {
		annotations[ReadinessExemptAnnotationPrefix+name] = nil
		if r.discard {
			annotations[DiscardAnnotationPrefix+name] = "true"
		}
	}
	metadata := map[string]any{"uid": pod.UID, "annotations": annotations}
	if r.resourceVersion != "" {
		metadata["resourceVersion"] = r.resourceVersion
	}
	return map[string]any{"metadata": metadata, "spec": spec}
}

// deletions returns the list of a strategic merge patch that deletes the named items. The list is
// never nil, because null deletes all items.
func deletions(names []string) []map[string]string {
	list := []map[string]string{}
	for _, name := range names {
		list = append(list, map[string]string{"name": name, "$patch": "delete"})
	}
	return list
}

// jsonPatchOperation is one element of a JSON patch (RFC 6902).
type jsonPatchOperation struct {
	Op    string `json:"op"`
	From  string `json:"from,omitempty"`
	Path  string `json:"path"`
	Value any    `json:"value,omitempty"`
}

// replacementPatch returns the JSON patch for Replace. Unlike a merge patch, a JSON patch cannot
// modify a container that another client added concurrently with the same name. The patch fails if
// the containers to remove are no longer at the same indices.
func replacementPatch(pod *v1.Pod, removed []string, added []v1.Container) []jsonPatchOperation {
	operations := []jsonPatchOperation{{Op: "test", Path: "/metadata/uid", Value: pod.UID}}
	path := func(i int) string { return fmt.Sprintf("/spec/containers/%d", i) }
	var currentNames []string
	// Preserve the position, because clients such as kubectl default to the first container.
	insertAt := -1
	for i, container := range pod.Spec.Containers {
		currentNames = append(currentNames, container.Name)
		if slices.Contains(removed, container.Name) {
			operations = append(operations, jsonPatchOperation{Op: "test", Path: path(i) + "/name", Value: container.Name})
			if insertAt < 0 {
				insertAt = i
			}
		}
	}
	// Iterate backward so that the lower indices stay valid.
	for i, name := range slices.Backward(slices.Clone(currentNames)) {
		if slices.Contains(removed, name) && FindContainer(added, name) == nil {
			operations = append(operations, jsonPatchOperation{Op: "remove", Path: path(i)})
			currentNames = slices.Delete(currentNames, i, i+1)
		}
	}
	for i := range added {
		if insertAt < 0 {
			operations = append(operations, jsonPatchOperation{Op: "add", Path: "/spec/containers/-", Value: &added[i]})
		} else if from := slices.Index(currentNames, added[i].Name); from < 0 || !slices.Contains(removed, added[i].Name) {
			operations = append(operations, jsonPatchOperation{Op: "add", Path: path(insertAt + i), Value: &added[i]})
			currentNames = slices.Insert(currentNames, insertAt+i, added[i].Name)
		} else {
			operations = append(operations, jsonPatchOperation{Op: "move", From: path(from), Path: path(insertAt + i)})
			currentNames = slices.Insert(slices.Delete(currentNames, from, from+1), insertAt+i, added[i].Name)
		}
	}
	return operations
}
