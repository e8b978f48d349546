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

package pods

import (
	"fmt"
	"strings"
	"testing"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/kubernetes/test/integration/framework"
)

// BenchmarkDynamicUpdate measures dry-run updates through pods/dynamic and pods/resize. The API
// server has n webhooks and policies of each kind, all of which select other namespaces.
func BenchmarkDynamicUpdate(b *testing.B) {
	client, _ := startDynamicServer(b, true)
	webhookURL := startDenyingWebhook(b)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-benchmark", b)
	defer framework.DeleteNamespaceOrDie(client, ns, b)
	pod := createResizablePod(b, client, ns.Name, dynamicNode)

	configured := 0
	for _, n := range []int{0, 10, 100} {
		for ; configured < n; configured++ {
			for _, kind := range interceptorKinds {
				objects := interceptor{
					kind: kind, name: fmt.Sprintf("elsewhere-%s-%d", strings.ToLower(kind), configured), namespaced: true, webhookURL: webhookURL,
					rules: []admissionregistrationv1.RuleWithOperations{createPods, updateDynamic, ruleFor("pods/resize", admissionregistrationv1.Update)},
				}.objects()
				replaceObjects(b, client, objects)
				defer deleteObjects(b, client, objects)
			}
		}
		// Once the most recently created interceptor takes effect, the API server has also observed the
		// earlier interceptors.
		for _, kind := range interceptorKinds {
			last := interceptor{kind: kind, name: ns.Name, namespaced: true, webhookURL: webhookURL, rules: []admissionregistrationv1.RuleWithOperations{createPods}}
			replaceObjects(b, client, last.objects())
			waitForOutcome(b, client, pod, last.denialMessage(pod))
			deleteObjects(b, client, last.objects())
			waitForOutcome(b, client, pod, "allowed")
		}
		for _, subresource := range []string{"dynamic", "resize"} {
			b.Run(fmt.Sprintf("%s/%d", subresource, n), func(b *testing.B) {
				for b.Loop() {
					if _, err := patchPod(b, client, pod, `{"spec":{"containers":[{"name":"a","resources":{}}]}}`, dryRun, subresource); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

// BenchmarkDynamicContainers measures adding a container to pods of different sizes.
func BenchmarkDynamicContainers(b *testing.B) {
	client, _ := startDynamicServer(b, true)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-benchmark", b)
	defer framework.DeleteNamespaceOrDie(client, ns, b)
	for _, n := range []int{2, 50, 500} {
		pod := createRunningPodWith(b, client, ns.Name, dynamicNode, func(pod *v1.Pod) {
			for i := len(pod.Spec.Containers); i < n; i++ {
				pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: fmt.Sprintf("c%d", i), Image: "image"})
			}
		})
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				if _, err := patchPod(b, client, pod, addContainerW, dryRun, "dynamic"); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
