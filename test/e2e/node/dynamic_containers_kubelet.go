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
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/component-base/metrics/testutil"
	"k8s.io/kubernetes/test/e2e/framework"
	e2enode "k8s.io/kubernetes/test/e2e/framework/node"
)

func kubeletMetrics(ctx context.Context, f *framework.Framework, node *v1.Node) testutil.Metrics {
	ginkgo.GinkgoHelper()
	metrics := testutil.NewMetrics()
	framework.ExpectNoError(testutil.ParseMetrics(string(getFromKubelet(ctx, f, node, "/metrics")), &metrics))
	return metrics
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
