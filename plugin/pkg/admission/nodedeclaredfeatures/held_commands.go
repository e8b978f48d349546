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
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/heldcommands"
	"k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/validation"
)

// causeHeldCommandsUnavailable tells a client that nothing has run, and that the node may accept
// the container without the first word of its command.
const causeHeldCommandsUnavailable metav1.CauseType = "HeldCommandsUnavailable"

// validateHeldCommands rejects the addition of a held command on a node that could not start it.
func validateHeldCommands(pod, oldPod *core.Pod, node *corev1.Node) error {
	feature := heldcommands.Feature.Name()
	if slices.Contains(node.Status.DeclaredFeatures, feature) {
		return nil
	}
	message := fmt.Sprintf("%s requires the feature %s, which node %q does not declare; upgrade its kubelet and install kubelet-hold next to it, or omit this word",
		heldcommands.Path, feature, node.Name)
	var causes []metav1.StatusCause
	for _, i := range validation.DiffContainers(&pod.Spec, &oldPod.Spec).Added {
		if heldcommands.IsHeld(pod.Spec.Containers[i].Command) {
			path := field.NewPath("spec", "containers").Index(i).Child("command").Index(0)
			causes = append(causes, metav1.StatusCause{Type: causeHeldCommandsUnavailable, Field: path.String(), Message: message})
		}
	}
	if len(causes) == 0 {
		return nil
	}
	err := errors.NewForbidden(core.Resource("pods"), pod.Name, fmt.Errorf("%s: %s", causes[0].Field, message))
	err.ErrStatus.Details.Causes = causes
	return err
}
