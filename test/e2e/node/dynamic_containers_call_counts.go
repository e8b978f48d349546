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
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/component-base/metrics/testutil"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2enode "k8s.io/kubernetes/test/e2e/framework/node"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	admissionapi "k8s.io/pod-security-admission/api"
)

// This spec guards against performance regressions by counting calls. Unlike latency, call counts
// do not depend on the speed of the machine.
var _ = SIGDescribe("Dynamic Containers call counts", framework.WithFeatureGate(features.DynamicContainers), framework.WithSerial(), func() {
	f := framework.NewDefaultFramework("dynamic-containers-call-counts")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline
	ginkgo.BeforeEach(func(ctx context.Context) { waitForTerminatingNamespaces(ctx, f) })

	ginkgo.It("should add and remove a container with a bounded number of calls", func(ctx context.Context) {
		var others []string
		for i := range 8 {
			others = append(others, fmt.Sprintf("other%d", i))
		}
		// Use the minimum over several samples, because unrelated activity in the cluster inflates some
		// of them. On a busy node, the periodic relist can inflate every sample from the first pod.
		// Further samples need a new pod, because the kubelet also reads the statuses of recently removed
		// containers.
		added := callCounts{}
		removed := callCounts{}
		const pods, samples = 3, 5
		for n := range pods {
			if n > 0 && len(added.violations(additionCallLimits))+len(removed.violations(removalCallLimits)) == 0 {
				break
			}
			pod := e2epod.NewPodClient(f).CreateSync(ctx, dynamicPod(others...))
			node, err := f.ClientSet.CoreV1().Nodes().Get(ctx, pod.Spec.NodeName, metav1.GetOptions{})
			framework.ExpectNoError(err)
			for i := range samples {
				name := fmt.Sprintf("w%d", i)
				added.updateMin(n+i == 0, countCalls(ctx, f, node, func() {
					patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer(name)))
					waitForContainer(ctx, f, pod.Name, name, isRunning)
				}))
				removed.updateMin(n+i == 0, countCalls(ctx, f, node, func() {
					patchDynamic(ctx, f, pod.Name, patchToRemove(name))
					waitForContainer(ctx, f, pod.Name, name, isTerminated)
				}))
			}
		}
		framework.Logf("calls for an addition: %v", added)
		framework.Logf("calls for a removal: %v", removed)
		gomega.Expect(added.violations(additionCallLimits)).To(gomega.BeEmpty(), "calls for an addition: %v", added)
		gomega.Expect(removed.violations(removalCallLimits)).To(gomega.BeEmpty(), "calls for a removal: %v", removed)
	})
})

// callCounts maps an operation to the number of times that it was called.
type callCounts map[string]float64

// Maximum call counts for a pod with eight other containers. A relist that finds a change reads the
// status of every container. The limits allow for one more relist and sync than on an idle node.
// Other operations must not occur. For example, an addition reuses the status of the sandbox.
var (
	additionCallLimits = callCounts{
		"API PATCH pods/status":    2,
		"checkpoint writes":        1,
		"pod relists":              3,
		"runtime container_status": 18,
		"runtime create_container": 1,
		"runtime image_status":     2,
		"runtime start_container":  1,
		"pod syncs":                4,
	}
	removalCallLimits = callCounts{
		"API PATCH pods/status":     2,
		"checkpoint writes":         1,
		"pod relists":               3,
		"runtime container_status":  19,
		"runtime podsandbox_status": 2,
		"runtime stop_container":    1,
		"pod syncs":                 4,
	}
)

// updateMin sets each count in c to the minimum of that count and the count in other. If first is
// true, it copies other into c.
func (c callCounts) updateMin(first bool, other callCounts) {
	if first {
		maps.Copy(c, other)
	}
	for operation := range c {
		c[operation] = min(c[operation], other[operation])
	}
}

// violations returns the operations that exceed their limit or were never observed. An operation
// that is never observed is probably no longer counted, which would make its limit meaningless.
func (c callCounts) violations(limit callCounts) []string {
	var violations []string
	for operation, count := range c {
		if count > limit[operation] {
			violations = append(violations, fmt.Sprintf("%s: got %v, want at most %v", operation, count, limit[operation]))
		}
	}
	for operation := range limit {
		if c[operation] == 0 {
			violations = append(violations, operation+": not observed")
		}
	}
	slices.Sort(violations)
	return violations
}

// countCalls returns the calls that are made during run and a short settling period after it.
func countCalls(ctx context.Context, f *framework.Framework, node *v1.Node, run func()) callCounts {
	ginkgo.GinkgoHelper()
	before := readCalls(ctx, f, node)
	run()
	time.Sleep(2 * time.Second)
	after := readCalls(ctx, f, node)
	for operation, count := range before {
		if after[operation] -= count; after[operation] == 0 {
			delete(after, operation)
		}
	}
	return after
}

// readCalls returns the call counters of the kubelet and the API server, excluding periodic calls.
func readCalls(ctx context.Context, f *framework.Framework, node *v1.Node) callCounts {
	ginkgo.GinkgoHelper()
	result := callCounts{}
	kubelet := kubeletMetrics(ctx, f, node)
	for _, sample := range kubelet["kubelet_runtime_operations_total"] {
		operation := string(sample.Metric["operation_type"])
		if !slices.Contains([]string{"list_containers", "list_podsandbox", "status", "version", "list_images", "image_fs_info", "list_container_stats", "exec_sync"}, operation) {
			result["runtime "+operation] += float64(sample.Value)
		}
	}
	for metric, operation := range map[string]string{
		"kubelet_pod_worker_duration_seconds_count":            "pod syncs",
		"kubelet_pleg_pod_relist_duration_seconds_count":       "pod relists",
		"kubelet_allocation_checkpoint_duration_seconds_count": "checkpoint writes",
	} {
		for _, sample := range kubelet[metric] {
			result[operation] += float64(sample.Value)
		}
	}

	data, err := f.ClientSet.CoreV1().RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)
	framework.ExpectNoError(err)
	for _, sample := range parseMetrics(data)["apiserver_request_total"] {
		resource := string(sample.Metric["resource"])
		subresource := string(sample.Metric["subresource"])
		verb := string(sample.Metric["verb"])
		// Events are not counted here, because the kubelet's spam filter drops them for a pod with this
		// many containers. See dynamic_containers_events.go.
		if resource == "pods" && subresource == "status" {
			result[fmt.Sprintf("API %s pods/status", verb)] += float64(sample.Value)
		}
	}
	return result
}

func kubeletMetrics(ctx context.Context, f *framework.Framework, node *v1.Node) testutil.Metrics {
	ginkgo.GinkgoHelper()
	return parseMetrics(getFromKubelet(ctx, f, node, "/metrics"))
}

// getFromKubelet sends a GET request directly to the kubelet, because the API server's node proxy
// does not work in every cluster.
func getFromKubelet(ctx context.Context, f *framework.Framework, node *v1.Node, path string) []byte {
	ginkgo.GinkgoHelper()
	address := node.Name
	if addresses := e2enode.GetAddresses(node, v1.NodeInternalIP); len(addresses) > 0 {
		address = addresses[0]
	}
	config := rest.CopyConfig(f.ClientConfig())
	config.TLSClientConfig.Insecure = true
	config.TLSClientConfig.CAData = nil
	config.TLSClientConfig.CAFile = ""
	client, err := rest.HTTPClientFor(config)
	framework.ExpectNoError(err)
	url := "https://" + net.JoinHostPort(address, strconv.Itoa(int(node.Status.DaemonEndpoints.KubeletEndpoint.Port))) + path
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	framework.ExpectNoError(err)
	response, err := client.Do(request)
	framework.ExpectNoError(err)
	defer response.Body.Close() //nolint:errcheck
	data, err := io.ReadAll(response.Body)
	framework.ExpectNoError(err)
	gomega.Expect(response.StatusCode).To(gomega.Equal(http.StatusOK), "GET %s: %s", url, strings.TrimSpace(string(data)))
	return data
}

func parseMetrics(data []byte) testutil.Metrics {
	ginkgo.GinkgoHelper()
	metrics := testutil.NewMetrics()
	framework.ExpectNoError(testutil.ParseMetrics(string(data), &metrics))
	return metrics
}
