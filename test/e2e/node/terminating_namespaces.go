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

package node

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubernetes/test/e2e/framework"
)

// waitForTerminatingNamespaces waits until the namespaces of earlier specs, and their pods, are
// gone. Call it at the start of a serial spec that needs an idle node.
//
// The framework deletes a spec's namespace in the background. Without this wait, a spec that fills
// the node to defer a resize counts the terminating pods of earlier specs, and then fails when
// those pods release their resources.
func waitForTerminatingNamespaces(ctx context.Context, f *framework.Framework) {
	namespaces, err := f.ClientSet.CoreV1().Namespaces().List(ctx, metav1.ListOptions{})
	framework.ExpectNoError(err)
	var terminating []string
	for _, namespace := range namespaces.Items {
		if namespace.DeletionTimestamp != nil {
			terminating = append(terminating, namespace.Name)
		}
	}
	if len(terminating) > 0 {
		framework.ExpectNoError(framework.WaitForNamespacesDeleted(ctx, f.ClientSet, terminating, 15*time.Minute))
	}
}
