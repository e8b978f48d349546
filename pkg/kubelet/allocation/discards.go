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
	"maps"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
)

// withDiscardsOf returns the pod with the discard annotations of its latest version.
//
// A sync can combine its pod with the allocation of a later update. Without the discards of that
// update, the discarded containers would count toward the limit of retained containers, and the
// kubelet would delete others in their place.
func withDiscardsOf(pod, latest *v1.Pod) *v1.Pod {
	if latest.Generation <= pod.Generation {
		return pod
	}
	isDiscard := func(key, _ string) bool { return strings.HasPrefix(key, podcontainers.DiscardAnnotationPrefix) }
	updated := *pod
	updated.Annotations = map[string]string{}
	maps.Copy(updated.Annotations, pod.Annotations)
	maps.DeleteFunc(updated.Annotations, isDiscard)
	for key, value := range latest.Annotations {
		if isDiscard(key, value) {
			updated.Annotations[key] = value
		}
	}
	return &updated
}
