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

package core

const (
	// PodSubresourceDynamic is the pod subresource for adding regular containers to and removing them
	// from a running pod. See KEP-5972, "Dynamic Subresource".
	PodSubresourceDynamic = "dynamic"
	// PodSubresourceAllocated is the read-only pod subresource that serves the allocated spec. See
	// KEP-5972, "Allocated Subresource".
	PodSubresourceAllocated = "allocated"
)
