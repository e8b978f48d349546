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

package preflight

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
)

// checkNodes reports for each node whether it declares the feature. A node without the feature is
// a warning only if no node has it, because a cluster can limit the feature to one node pool.
func checkNodes(ctx context.Context, client kubernetes.Interface) []Result {
	var results []Result
	anyDeclares := false
	err := each(ctx, client.CoreV1().Nodes().List, func(node *corev1.Node) {
		if slices.Contains(node.Status.DeclaredFeatures, "DynamicContainers") {
			anyDeclares = true
			results = append(results, checkHeldCommands(node))
		} else {
			results = append(results, Result{Status: Info, Object: node.Name, Message: "does not declare DynamicContainers"})
		}
	})
	if !anyDeclares {
		for i := range results {
			results[i].Status = Warning
			results[i].Fix = "Enable the DynamicContainers feature gate on the kubelet. Until then, the node's pods cannot add or remove containers."
		}
	}
	return append(results, failures(err)...)
}

// checkHeldCommands reports whether a node that declares DynamicContainers has kubelet-hold.
func checkHeldCommands(node *corev1.Node) Result {
	if slices.Contains(node.Status.DeclaredFeatures, "HeldCommands") {
		return Result{Status: OK, Object: node.Name, Message: "declares DynamicContainers and HeldCommands"}
	}
	result := Result{Status: Info, Object: node.Name, Message: "declares DynamicContainers, but not HeldCommands"}
	// Only this project's kubelets declare the exemption. Those of Kubernetes 1.38 have no fix.
	if slices.Contains(node.Status.DeclaredFeatures, "DynamicContainersReadinessExemption") {
		result.Status = Warning
		result.Fix = "Upgrade the kubelet, install kubelet-hold in the same directory, and restart the kubelet. Until then, exact streams need a shell in the image."
	}
	return result
}
