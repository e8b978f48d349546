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

package alwayspullimages

import (
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/admission"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
	"k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission"
)

// admitDynamic sets the pull policy to Always on added containers and image volumes. Existing
// policies are immutable, so admitDynamic also restores Always wherever it was already set. This
// lets a client reapply its original manifest.
func admitDynamic(attributes admission.Attributes) error {
	pod, oldPod, err := podadmission.PodsOf(attributes)
	if err != nil {
		return err
	}
	oldPolicies := map[string]api.PullPolicy{}
	pods.VisitContainersWithPath(&oldPod.Spec, field.NewPath("spec"), func(c *api.Container, _ *field.Path) bool {
		oldPolicies[c.Name] = c.ImagePullPolicy
		return true
	})
	pods.VisitContainersWithPath(&pod.Spec, field.NewPath("spec"), func(c *api.Container, _ *field.Path) bool {
		if oldPolicy, found := oldPolicies[c.Name]; !found || oldPolicy == api.PullAlways {
			c.ImagePullPolicy = api.PullAlways
		}
		return true
	})
	for i, old := range pods.DiffVolumes(pod.Spec.Volumes, oldPod.Spec.Volumes).Old {
		image := pod.Spec.Volumes[i].Image
		if image == nil {
			continue
		}
		isAdded := old == nil
		wasAlways := !isAdded && old.Image != nil && old.Image.PullPolicy == api.PullAlways
		if isAdded || wasAlways {
			image.PullPolicy = api.PullAlways
		}
	}
	return nil
}

// validateDynamic validates that added containers, added image volumes and containers with a
// changed image always pull. The rule applies even if the pod already uses the same image, because
// the user may not have access to that image. The rest of the pod is ignored, so that a pod created
// before the plugin was enabled can still be updated.
func validateDynamic(attributes admission.Attributes) error {
	pod, oldPod, err := podadmission.PodsOf(attributes)
	if err != nil {
		return err
	}
	oldImages := map[string]string{}
	pods.VisitContainersWithPath(&oldPod.Spec, field.NewPath("spec"), func(c *api.Container, _ *field.Path) bool {
		oldImages[c.Name] = c.Image
		return true
	})
	var allErrs []error
	pods.VisitContainersWithPath(&pod.Spec, field.NewPath("spec"), func(c *api.Container, p *field.Path) bool {
		oldImage, found := oldImages[c.Name]
		hasNewImage := !found || oldImage != c.Image
		if hasNewImage && c.ImagePullPolicy != api.PullAlways {
			allErrs = append(allErrs, admission.NewForbidden(attributes,
				field.NotSupported(p.Child("imagePullPolicy"), c.ImagePullPolicy, []string{string(api.PullAlways)})))
		}
		return true
	})
	for _, i := range pods.DiffVolumes(pod.Spec.Volumes, oldPod.Spec.Volumes).Added {
		if image := pod.Spec.Volumes[i].Image; image != nil && image.PullPolicy != api.PullAlways {
			allErrs = append(allErrs, admission.NewForbidden(attributes,
				field.NotSupported(field.NewPath("spec", "volumes").Index(i).Child("image", "pullPolicy"), image.PullPolicy, []string{string(api.PullAlways)})))
		}
	}
	return utilerrors.NewAggregate(allErrs)
}
