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

package backports

import (
	"encoding/json"
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apiextensionsclientset "k8s.io/apiextensions-apiserver/pkg/client/clientset/clientset"
	"k8s.io/apiextensions-apiserver/test/integration/fixtures"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
	kubeapiservertesting "k8s.io/kubernetes/cmd/kube-apiserver/app/testing"
	"k8s.io/kubernetes/test/integration/framework"
)

// All requests for a custom resource share the parsed template of a printer column.
func TestConcurrentTableRequests(t *testing.T) {
	server := kubeapiservertesting.StartTestServerOrDie(t, nil, framework.DefaultTestServerFlags(), framework.SharedEtcd())
	defer server.TearDownFn()
	server.ClientConfig.QPS = -1
	client := apiextensionsclientset.NewForConfigOrDie(server.ClientConfig)
	dynamicClient := dynamic.NewForConfigOrDie(server.ClientConfig)

	crd := fixtures.NewRandomNameV1CustomResourceDefinition(apiextensionsv1.ClusterScoped)
	crd.Spec.Versions[0].AdditionalPrinterColumns = []apiextensionsv1.CustomResourceColumnDefinition{
		// The API server puts braces around the path, and shows its first result.
		{Name: "Title", Type: "string", JSONPath: ".spec.title}{range .spec.items[*]}{.n}{end"},
	}
	crd, err := fixtures.CreateNewV1CustomResourceDefinition(crd, client, dynamicClient)
	require.NoError(t, err)
	resource := fixtures.GetGroupVersionResourcesOfCustomResource(crd)[0]

	var want [][]any
	for i := range 3 {
		name, title := fmt.Sprint("object-", i), fmt.Sprint("title ", i)
		_, err := dynamicClient.Resource(resource).Create(t.Context(), &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": resource.GroupVersion().String(),
			"kind":       crd.Spec.Names.Kind,
			"metadata":   map[string]any{"name": name},
			"spec":       map[string]any{"title": title, "items": []any{map[string]any{"n": "a"}, map[string]any{"n": "b"}}},
		}}, metav1.CreateOptions{})
		require.NoError(t, err)
		want = append(want, []any{name, title})
	}

	getCells := func() (cells [][]any, err error) {
		body, err := client.RESTClient().Get().AbsPath("apis", resource.Group, resource.Version, resource.Resource).
			SetHeader("Accept", "application/json;as=Table;g=meta.k8s.io;v=v1").DoRaw(t.Context())
		if err != nil {
			return nil, err
		}
		var table metav1.Table
		err = json.Unmarshal(body, &table)
		for _, row := range table.Rows {
			cells = append(cells, row.Cells)
		}
		return cells, err
	}
	var wg sync.WaitGroup
	for range 16 {
		wg.Go(func() {
			for range 25 {
				got, err := getCells()
				if !assert.NoError(t, err) || !assert.Equal(t, want, got) {
					return
				}
			}
		})
	}
	wg.Wait()
}
