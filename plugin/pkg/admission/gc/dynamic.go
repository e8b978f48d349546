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

package gc

import (
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission"
)

// subresourceToDelete returns the subresource on which a user needs the delete permission to change
// owner references. For pods/dynamic, it returns "" (the main resource), because an owner reference
// can cause the garbage collector to delete the pod. Otherwise, a role with all verbs on only
// pods/dynamic could delete pods.
func subresourceToDelete(a admission.Attributes) string {
	if podadmission.IsDynamicUpdate(a) {
		return ""
	}
	return a.GetSubresource()
}
