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
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/validation"
)

// warnAboutReadinessExemptions warns if an update adds an exempt container on a node that ignores
// the exemption. The update is still admitted, so that the same client works on every node.
func (p *Plugin) warnAboutReadinessExemptions(ctx context.Context, a admission.Attributes) {
	pod, isPod := a.GetObject().(*core.Pod)
	oldPod, isUpdate := a.GetOldObject().(*core.Pod)
	if !isPod || !isUpdate || a.GetSubresource() != core.PodSubresourceDynamic {
		return
	}
	// If the node is unknown, validatePod denies the addition.
	node, err := p.nodeLister.Get(pod.Spec.NodeName)
	if err != nil || slices.Contains(node.Status.DeclaredFeatures, readinessexemption.Feature.Name()) {
		return
	}
	for _, i := range validation.DiffContainers(&pod.Spec, &oldPod.Spec).Added {
		if name := pod.Spec.Containers[i].Name; podcontainers.HasReadinessExemption(pod.Annotations, name) {
			warning.AddWarning(ctx, "", fmt.Sprintf("container %q affects the readiness of the pod, because node %q does not declare the feature %s; upgrade its kubelet",
				name, node.Name, readinessexemption.Feature.Name()))
		}
	}
}
