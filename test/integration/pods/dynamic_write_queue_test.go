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
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/kubernetes/test/integration/framework"
)

func TestDynamicWriteQueue(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	newPod := func(t *testing.T, namespace string) *v1.Pod {
		return createRunningPod(t, client, framework.CreateNamespaceOrDie(client, namespace, t).Name, dynamicNode)
	}
	add := func(t *testing.T, pod *v1.Pod, name string) error {
		return patchDynamicOnce(t.Context(), client, pod, fmt.Sprintf(`{"spec":{"containers":[{"name":%q,"image":"image"}]}}`, name))
	}
	report := func(t *testing.T, pod *v1.Pod, message string) error {
		_, err := patchPod(t, client, pod, fmt.Sprintf(`{"status":{"message":%q}}`, message), metav1.PatchOptions{}, "status")
		return err
	}

	t.Run("statuses and additions do not race", func(t *testing.T) {
		const additions = 20
		pod := newPod(t, "queue-burst")
		require.NoError(t, add(t, pod, "first"))
		waitForCachedCondition(t, client, pod)
		before := podTransactions(t, client)

		var writers sync.WaitGroup
		for i := range additions {
			writers.Go(func() { assert.NoError(t, add(t, pod, fmt.Sprint("c", i))) })
		}
		// Like the kubelet, send one status at a time.
		for i := range additions {
			assert.NoError(t, report(t, pod, strconv.Itoa(i)))
		}
		writers.Wait()

		retries := podTransactions(t, client) - before - 2*additions
		t.Logf("%d retries for %d writes", retries, 2*additions)
		assert.GreaterOrEqual(t, retries, 0)
		assert.LessOrEqual(t, retries, 3)
	})

	// The outer addition cannot finish before the webhook's write has, and then loses to it.
	for name, tc := range map[string]struct {
		namespace string
		isDynamic bool
		write     func(*testing.T, *v1.Pod, string) error
	}{
		"a webhook adds a container":                {"queue-add", true, add},
		"a webhook writes the status":               {"queue-status", true, report},
		"a webhook writes an ordinary pod's status": {"queue-ordinary", false, report},
	} {
		t.Run(name, func(t *testing.T) {
			pod := newPod(t, tc.namespace)
			if tc.isDynamic {
				require.NoError(t, add(t, pod, "first"))
			}
			var hasWritten atomic.Bool
			beforeQuotaAdmission(t, client, pod, func() {
				if !hasWritten.Swap(true) {
					assert.NoError(t, tc.write(t, pod, "inner"))
				}
			})

			require.NoError(t, add(t, pod, "outer"))

			got, err := client.CoreV1().Pods(pod.Namespace).Get(t.Context(), pod.Name, metav1.GetOptions{})
			require.NoError(t, err)
			assert.Subset(t, append(containerNames(got), got.Status.Message), []string{"inner", "outer"})
		})
	}
}

// waitForCachedCondition waits until the watch cache has the pod's DynamicallyUpdated condition.
func waitForCachedCondition(t *testing.T, client clientset.Interface, pod *v1.Pod) {
	t.Helper()
	waitFor(t, func() error {
		cached, err := client.CoreV1().Pods(pod.Namespace).Get(t.Context(), pod.Name, metav1.GetOptions{ResourceVersion: "0"})
		if err == nil && (len(cached.Status.Conditions) == 0 || cached.Status.Conditions[0].Type != v1.DynamicallyUpdated) {
			return fmt.Errorf("the cached pod has the conditions %v", cached.Status.Conditions)
		}
		return err
	})
}

// podTransactions returns the number of attempts to update a pod in etcd.
func podTransactions(t *testing.T, client clientset.Interface) int {
	t.Helper()
	metrics, err := client.CoreV1().RESTClient().Get().AbsPath("/metrics").DoRaw(t.Context())
	require.NoError(t, err)
	_, rest, found := strings.Cut(string(metrics), `etcd_requests_total{group="",operation="update",resource="pods"} `)
	require.True(t, found, "the metric is missing")
	value, _, _ := strings.Cut(rest, "\n")
	count, err := strconv.Atoi(value)
	require.NoError(t, err)
	return count
}
