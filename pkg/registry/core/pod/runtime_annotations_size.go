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
	"encoding/json"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	api "k8s.io/kubernetes/pkg/apis/core"
	apiv1 "k8s.io/kubernetes/pkg/apis/core/v1"
)

// maxRuntimeAnnotationsSize limits the fields of an added container that the kubelet copies into
// the annotations of the runtime container. Those outlive the container's spec, so
// maxDynamicPodSize does not limit their sum. The runtime lists all containers of the node in one
// message, and the node is not ready while that message exceeds 16 MiB. maxDynamicContainers
// terminating containers need at most 4 MiB for these fields.
const maxRuntimeAnnotationsSize = 16 * 1024

// validateRuntimeAnnotationsSize validates an added container against maxRuntimeAnnotationsSize.
// The error is for the largest field.
func validateRuntimeAnnotationsSize(container *api.Container, path *field.Path) field.ErrorList {
	annotations, err := runtimeAnnotations(container, path)
	if err != nil {
		return field.ErrorList{field.InternalError(path, err)}
	}
	total := 0
	for _, annotation := range annotations {
		total += annotation.size
	}
	if total <= maxRuntimeAnnotationsSize {
		return nil
	}
	largest := slices.MaxFunc(annotations, func(a, b runtimeAnnotation) int { return cmp.Compare(a.size, b.size) })
	return field.ErrorList{field.Forbidden(largest.source, fmt.Sprintf(
		"the preStop hook, ports, terminationMessagePath and names of volumeMounts of container %q would have %d bytes in the container runtime, but pods/dynamic allows at most %d; %s",
		container.Name, total, maxRuntimeAnnotationsSize, largest.fix))}
}

// runtimeAnnotation describes an annotation of a runtime container that copies a field of the spec.
type runtimeAnnotation struct {
	source *field.Path
	size   int
	fix    string
}

// runtimeAnnotations returns the annotations whose size a user controls, as newContainerAnnotations
// and commitStart in pkg/kubelet/kuberuntime encode them. In JSON, one character can take six
// bytes.
func runtimeAnnotations(container *api.Container, path *field.Path) ([]runtimeAnnotation, error) {
	var external v1.Container
	if err := apiv1.Convert_core_Container_To_v1_Container(container, &external, nil); err != nil {
		return nil, err
	}
	var preStop, ports []byte
	var err error
	if external.Lifecycle != nil && external.Lifecycle.PreStop != nil {
		if preStop, err = json.Marshal(external.Lifecycle.PreStop); err != nil {
			return nil, err
		}
	}
	if len(external.Ports) > 0 {
		if ports, err = json.Marshal(external.Ports); err != nil {
			return nil, err
		}
	}
	volumesSize := 0
	for i := range external.VolumeMounts {
		volumesSize += len(external.VolumeMounts[i].Name) + len(",")
	}
	return []runtimeAnnotation{
		{path.Child("lifecycle", "preStop"), len(preStop), "shorten the hook, or move its script to the image or a ConfigMap"},
		{path.Child("ports"), len(ports), "declare fewer ports (a container can also listen on undeclared ones)"},
		{path.Child("terminationMessagePath"), len(external.TerminationMessagePath), "use a shorter path"},
		{path.Child("volumeMounts"), volumesSize, "use fewer mounts, or shorter volume names"},
	}, nil
}
