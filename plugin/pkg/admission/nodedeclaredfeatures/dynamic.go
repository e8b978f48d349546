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

package nodedeclaredfeatures

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/warning"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/readinessexemption"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/temporarycontainers"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/validation"
)

// warnAboutOptionalFeatures warns if an update adds an exempt or a temporary container on a node
// that lacks that feature. The update is still admitted, so that the same client works on every
// node. Clients recognize a warning by the name of its feature.
func (p *Plugin) warnAboutOptionalFeatures(ctx context.Context, a admission.Attributes) {
	pod, isPod := a.GetObject().(*core.Pod)
	oldPod, isUpdate := a.GetOldObject().(*core.Pod)
	if !isPod || !isUpdate || a.GetSubresource() != core.PodSubresourceDynamic {
		return
	}
	// If the node is unknown, validatePod denies the addition.
	node, err := p.nodeLister.Get(pod.Spec.NodeName)
	if err != nil {
		return
	}
	for _, i := range validation.DiffContainers(&pod.Spec, &oldPod.Spec).Added {
		container := &pod.Spec.Containers[i]
		warnUnlessDeclared := func(feature, effect, fix string) {
			if !slices.Contains(node.Status.DeclaredFeatures, feature) {
				warning.AddWarning(ctx, "", fmt.Sprintf("container %q %s, because node %q does not declare the feature %s; %s",
					container.Name, effect, node.Name, feature, fix))
			}
		}
		if podcontainers.HasReadinessExemption(pod.Annotations, container.Name) {
			warnUnlessDeclared(readinessexemption.Feature.Name(), "affects the readiness of the pod", "upgrade its kubelet")
		}
		if effect := effectOfTemporaryContainer(container); effect != "" {
			warnUnlessDeclared(temporarycontainers.Feature.Name(), effect, "upgrade its kubelet, or search its log for TemporaryContainers")
		}
	}
}

// effectOfTemporaryContainer says what an added container may do on a node that does not declare
// TemporaryContainers. It returns an empty string if the container is not temporary.
func effectOfTemporaryContainer(container *core.Container) string {
	for _, env := range container.Env {
		if env.Name != podcontainers.TemporaryEnvName {
			continue
		}
		if env.Value == podcontainers.TemporaryAttached {
			return "may write its output to the node's disk, outlast its client and affect the phase of the pod"
		}
		return "may affect the phase of the pod"
	}
	return ""
}
