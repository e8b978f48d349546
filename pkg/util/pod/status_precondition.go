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
	"context"
	"errors"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/json"
	clientset "k8s.io/client-go/kubernetes"
)

// PatchPodStatus is PatchPodStatusAtVersion for any version of the pod. Its errors do not wrap
// those of the API server.
func PatchPodStatus(ctx context.Context, c clientset.Interface, namespace, name string, uid types.UID, oldPodStatus, newPodStatus v1.PodStatus) (*v1.Pod, []byte, bool, error) {
	pod, patch, unchanged, err := PatchPodStatusAtVersion(ctx, c, namespace, name, uid, "", oldPodStatus, newPodStatus)
	if err != nil {
		// A wrapped error would change what checks such as IsNotFound return in the callers.
		return nil, nil, false, errors.New(err.Error())
	}
	return pod, patch, unchanged, nil
}

// withResourceVersion adds the resource version, if it is set, to a strategic merge patch.
func withResourceVersion(patch []byte, resourceVersion string) ([]byte, error) {
	if resourceVersion == "" {
		return patch, nil
	}
	var object unstructured.Unstructured
	if err := json.Unmarshal(patch, &object.Object); err != nil {
		return nil, err
	}
	object.SetResourceVersion(resourceVersion)
	return json.Marshal(object.Object)
}
