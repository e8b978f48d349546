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

// Package containerstatus looks up the status of a container.
package containerstatus

import (
	v1 "k8s.io/api/core/v1"
)

// Find returns a pointer to the first status with the name in any of the lists, or nil.
func Find(name string, lists ...[]v1.ContainerStatus) *v1.ContainerStatus {
	for _, statuses := range lists {
		for i := range statuses {
			if statuses[i].Name == name {
				return &statuses[i]
			}
		}
	}
	return nil
}
