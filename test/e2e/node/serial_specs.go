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

	"github.com/onsi/ginkgo/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubernetes/test/e2e/framework"
)

// A spec completes before its namespace is fully deleted. A serial spec that fills the node to
// defer a resize would count the terminating pods of earlier specs, and then fail when those pods
// release their resources. Each serial spec therefore waits for earlier namespaces to be deleted.
func init() {
	framework.NewFrameworkExtensions = append(framework.NewFrameworkExtensions, func(f *framework.Framework) {
		ginkgo.BeforeEach(func(ctx context.Context) {
			if ginkgo.CurrentSpecReport().IsSerial {
				waitForEarlierSpecs(ctx, f)
			}
		})
	})
}

// waitForEarlierSpecs waits until all terminating namespaces are deleted.
func waitForEarlierSpecs(ctx context.Context, f *framework.Framework) {
	namespaces, err := f.ClientSet.CoreV1().Namespaces().List(ctx, metav1.ListOptions{})
	framework.ExpectNoError(err)
	var deleted []string
	for _, namespace := range namespaces.Items {
		if namespace.DeletionTimestamp != nil {
			deleted = append(deleted, namespace.Name)
		}
	}
	if len(deleted) > 0 {
		framework.ExpectNoError(framework.WaitForNamespacesDeleted(ctx, f.ClientSet, deleted, 15*time.Minute))
	}
}
