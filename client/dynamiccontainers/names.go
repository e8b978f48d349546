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
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/validation"
)

// GenerateName returns the prefix followed by five random characters. The result is not the name of
// a regular container or a retained status in the pod. A long prefix is truncated so that the
// result is a valid container name.
func GenerateName(pod *v1.Pod, prefix string) string {
	const randomLength = 5
	prefix = prefix[:min(len(prefix), validation.DNS1123LabelMaxLength-randomLength)]
	for {
		name := prefix + rand.String(randomLength)
		if FindContainer(pod.Spec.Containers, name) == nil && FindStatus(pod, name) == nil {
			return name
		}
	}
}
