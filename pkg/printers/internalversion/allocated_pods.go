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

package internalversion

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/printers"
)

// AddAllocatedPodHandlers adds the print handler for the pods/allocated subresource. An allocated
// pod has no status, so the columns come from its spec. See KEP-5972, "Allocated Subresource".
func AddAllocatedPodHandlers(h printers.PrintHandler) {
	columnDefinitions := []metav1.TableColumnDefinition{
		{Name: "Name", Type: "string", Format: "name", Description: metav1.ObjectMeta{}.SwaggerDoc()["name"]},
		{Name: "Containers", Type: "string", Description: "Names of the containers in the allocated spec."},
		{Name: "Images", Type: "string", Description: "Images of the containers in the allocated spec."},
		{Name: "Age", Type: "string", Description: metav1.ObjectMeta{}.SwaggerDoc()["creationTimestamp"]},
	}
	// Errors are suppressed as TableHandler already logs internally
	_ = h.TableHandler(columnDefinitions, printAllocatedPod)
}

func printAllocatedPod(pod *api.Pod, options printers.GenerateOptions) ([]metav1.TableRow, error) {
	names, images := layoutContainerCells(pod.Spec.Containers)
	return []metav1.TableRow{{
		Object: runtime.RawExtension{Object: pod},
		Cells:  []any{pod.Name, names, images, translateTimestampSince(pod.CreationTimestamp)},
	}}, nil
}
