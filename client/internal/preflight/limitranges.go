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
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"
)

// checkLimitRanges reports the LimitRanges that give each added container a resource that it cannot
// have, or that require such a resource.
func checkLimitRanges(ctx context.Context, client kubernetes.Interface) []Result {
	var results []Result
	err := each(ctx, client.CoreV1().LimitRanges(metav1.NamespaceAll).List, func(limitRange *corev1.LimitRange) {
		// The API server stores a maximum or a minimum as the default, if there is no other.
		names := sets.New[corev1.ResourceName]()
		for _, item := range limitRange.Spec.Limits {
			if item.Type == corev1.LimitTypeContainer {
				names = names.Union(sets.KeySet(item.Default)).Union(sets.KeySet(item.DefaultRequest)).Union(sets.KeySet(item.MaxLimitRequestRatio))
			}
		}
		for _, name := range sets.List(names.Delete(corev1.ResourceCPU, corev1.ResourceMemory)) {
			results = append(results, Result{
				Status:  Warning,
				Object:  limitRange.Namespace + "/" + limitRange.Name,
				Message: fmt.Sprintf("blocks every addition in the namespace, because it constrains the %s of each container", name),
				Fix: "An added container can have only cpu and memory resources. Remove the resource from every field of the limit of type Container. " +
					"To still require and cap it, set max in a limit of type Pod, and set the resource in the pod template. " +
					"Then recreate the pods that lack it. A container that has the resource cannot be removed.",
			})
		}
	})
	return append(results, failures(err)...)
}
