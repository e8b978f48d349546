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

// Package podadmission provides helpers for admission plugins that handle pod writes.
package podadmission

import (
	"fmt"

	"k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apiserver/pkg/admission"
	api "k8s.io/kubernetes/pkg/apis/core"
)

// IsDynamicUpdate returns true if the request is an update to pods/dynamic. Such a request contains
// the whole pod. It can add and remove containers, and can make any change that a pod update can.
func IsDynamicUpdate(a admission.Attributes) bool {
	return a.GetResource().GroupResource() == api.Resource("pods") &&
		a.GetSubresource() == api.PodSubresourceDynamic && a.GetOperation() == admission.Update
}

// WritesSpec returns true for the main resource ("") and pods/dynamic, which are the endpoints that
// can set a pod's tolerations and the images of its regular and init containers.
func WritesSpec(subresource string) bool {
	return subresource == "" || subresource == api.PodSubresourceDynamic
}

// PodsOf returns the new and the old pod of an update request. It returns a BadRequest error if
// either object is not a pod.
func PodsOf(a admission.Attributes) (pod, oldPod *api.Pod, err error) {
	pod, ok := a.GetObject().(*api.Pod)
	if !ok {
		return nil, nil, errors.NewBadRequest(fmt.Sprintf("expected a pod but got a %T", a.GetObject()))
	}
	oldPod, ok = a.GetOldObject().(*api.Pod)
	if !ok {
		return nil, nil, errors.NewBadRequest(fmt.Sprintf("expected an old pod but got a %T", a.GetOldObject()))
	}
	return pod, oldPod, nil
}
