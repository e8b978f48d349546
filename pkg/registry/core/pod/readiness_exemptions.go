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
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation/field"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	api "k8s.io/kubernetes/pkg/apis/core"
	corevalidation "k8s.io/kubernetes/pkg/apis/core/validation"
	"k8s.io/kubernetes/pkg/features"
)

// validateReadinessExemptions rejects the values that the kubelet would silently ignore.
func validateReadinessExemptions(newPod, oldPod *api.Pod) (errs field.ErrorList) {
	for _, key := range changedAnnotations(newPod, oldPod, podcontainers.ReadinessExemptAnnotationPrefix) {
		if value := newPod.Annotations[key]; value != "true" {
			errs = append(errs, field.NotSupported(field.NewPath("metadata", "annotations").Key(key), value, []string{"true"}))
		}
	}
	return errs
}

// warningsForReadinessExemptions warns about exemptions of containers that the update does not add.
func warningsForReadinessExemptions(newPod, oldPod *api.Pod) (warnings []string) {
	added := corevalidation.DiffContainers(&newPod.Spec, &oldPod.Spec).Added
	for _, key := range changedAnnotations(newPod, oldPod, podcontainers.ReadinessExemptAnnotationPrefix) {
		name := strings.TrimPrefix(key, podcontainers.ReadinessExemptAnnotationPrefix)
		if !slices.ContainsFunc(added, func(i int) bool { return newPod.Spec.Containers[i].Name == name }) {
			warnings = append(warnings, fmt.Sprintf("%s: this update does not add container %q, and the kubelet never exempts a container that it has already allocated",
				field.NewPath("metadata", "annotations").Key(key), name))
		}
	}
	return warnings
}

// warningsForInitialReadinessExemptions warns about exemptions of the containers that a pod is
// created with. A restored or copied pod has those if the original had an added container. The
// function returns nil if the feature gate is disabled.
func warningsForInitialReadinessExemptions(pod *api.Pod) (warnings []string) {
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) {
		return nil
	}
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		if podcontainers.HasReadinessExemption(pod.Annotations, c.Name) {
			warnings = append(warnings, fmt.Sprintf("%s: has no effect, because the pod is created with container %q, which therefore runs and counts toward readiness; "+
				"omit the container, and add it through pods/dynamic if you need it",
				field.NewPath("metadata", "annotations").Key(podcontainers.ReadinessExemptAnnotationPrefix+c.Name), c.Name))
		}
	}
	return warnings
}
