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

package imagepolicy

import (
	"k8s.io/api/imagepolicy/v1alpha1"
	"k8s.io/apiserver/pkg/admission"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
	"k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission"
)

// addedImageVolumes returns the images of the volumes that an update to pods/dynamic adds. An
// ImageReview has no field for volumes, so the backend receives them as containers.
func addedImageVolumes(attributes admission.Attributes, pod *api.Pod) (images []v1alpha1.ImageReviewContainerSpec) {
	if !podadmission.IsDynamicUpdate(attributes) {
		return nil
	}
	var oldVolumes []api.Volume
	if oldPod, ok := attributes.GetOldObject().(*api.Pod); ok && oldPod != nil {
		oldVolumes = oldPod.Spec.Volumes
	}
	for _, i := range pods.DiffVolumes(pod.Spec.Volumes, oldVolumes).Added {
		if image := pod.Spec.Volumes[i].Image; image != nil {
			images = append(images, v1alpha1.ImageReviewContainerSpec{Image: image.Reference})
		}
	}
	return images
}
