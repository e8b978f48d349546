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
	"maps"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
)

// ReadinessExemptAnnotationPrefix, followed by a container's name, is the key of a pod annotation
// with the value "true". See Client.ReadinessExempt.
const ReadinessExemptAnnotationPrefix = "readiness-exempt.dynamic-containers/"

// DiscardAnnotationPrefix, followed by a removed container's name, is the key of a pod annotation
// with the value "true". See Client.Discard.
const DiscardAnnotationPrefix = "discard.dynamic-containers/"

// staleDiscardAnnotations returns the keys of the annotations whose containers have no status.
func staleDiscardAnnotations(pod *v1.Pod) (keys []string) {
	for key := range pod.Annotations {
		if name, ok := strings.CutPrefix(key, DiscardAnnotationPrefix); ok && FindStatus(pod, name) == nil {
			keys = append(keys, key)
		}
	}
	return keys
}

// HasReadinessExemption returns true if the pod has the annotation that exempts the container. The
// kubelet ignores an annotation that was set after it had allocated the container.
func HasReadinessExemption(pod *v1.Pod, name string) bool {
	return pod.Annotations[ReadinessExemptAnnotationPrefix+name] == "true"
}

// GetAllocated returns the pod as the kubelet has allocated it. Only the exemptions of that pod are
// in effect. client is the REST client of the core group. The caller needs get on pods/allocated.
func GetAllocated(ctx context.Context, client rest.Interface, pod *v1.Pod) (*v1.Pod, error) {
	allocated := &v1.Pod{}
	return allocated, client.Get().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("allocated").Do(ctx).Into(allocated)
}

// annotationsFor returns the pod annotations to set together with the containers. expiry can be
// nil.
func (c Client) annotationsFor(containers []v1.Container, expiry *time.Time) map[string]string {
	annotations := map[string]string{}
	for i := range containers {
		if c.ReadinessExempt {
			annotations[ReadinessExemptAnnotationPrefix+containers[i].Name] = "true"
		}
		if expiry != nil {
			annotations[ExpiryAnnotationPrefix+containers[i].Name] = formatExpiry(*expiry)
		}
	}
	return annotations
}

// annotationPatch returns the JSON patch operations that delete the annotations of the removed and
// the added containers, and then set the given annotations.
func annotationPatch(pod *v1.Pod, removed []string, added []v1.Container, set map[string]string) (operations []jsonPatchOperation) {
	const annotations = "/metadata/annotations"
	path := func(key string) string { return annotations + "/" + strings.ReplaceAll(key, "/", "~1") }
	for key := range pod.Annotations {
		prefix, name, _ := strings.Cut(key, "/")
		isRemoved := slices.Contains(removed, name)
		isAdded := isIn(added)(name)
		isStale := false
		switch prefix + "/" {
		case ExpiryAnnotationPrefix:
			// A container that is both removed and added is only moved, and keeps its expiry.
			isStale = isRemoved != isAdded
		case ReadinessExemptAnnotationPrefix:
			isStale = isRemoved || isAdded
		}
		if isStale {
			operations = append(operations, jsonPatchOperation{Op: "remove", Path: path(key)})
		}
	}
	if len(set) > 0 && len(pod.Annotations) == 0 {
		operations = append(operations,
			jsonPatchOperation{Op: "test", Path: annotations, Value: json.RawMessage("null")},
			jsonPatchOperation{Op: "add", Path: annotations, Value: json.RawMessage("{}")})
	}
	for _, key := range slices.Sorted(maps.Keys(set)) {
		operations = append(operations, jsonPatchOperation{Op: "add", Path: path(key), Value: set[key]})
	}
	return operations
}
