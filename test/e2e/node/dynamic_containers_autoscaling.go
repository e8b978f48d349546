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
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiregistrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"
	aggregatorclient "k8s.io/kube-aggregator/pkg/client/clientset_generated/clientset"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2edeployment "k8s.io/kubernetes/test/e2e/framework/deployment"
	metricsclient "k8s.io/metrics/pkg/client/clientset/versioned"
	admissionapi "k8s.io/pod-security-admission/api"
	"k8s.io/utils/ptr"
)

var _ = SIGDescribe("Dynamic Containers with a HorizontalPodAutoscaler", framework.WithFeatureGate(features.DynamicContainers), func() {
	f := framework.NewDefaultFramework("dynamic-containers-autoscalers")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline

	ginkgo.It("should not scale up based on the usage of a removed container", func(ctx context.Context) {
		// The resolution is longer than the autoscaler's 15-second sync period, so the autoscaler syncs
		// at least once between the removal and the next scrape.
		metrics := startMetricsServer(ctx, f, 20*time.Second)

		ginkgo.By("creating a Deployment with one idle pod and a HorizontalPodAutoscaler")
		labels := map[string]string{"app": "scaled"}
		main := sleepingContainer("main")
		main.Command = []string{"sh", "-c", "trap 'exit 0' TERM; sleep 3600 & wait"}
		main.Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse("5m")}
		// The target is in millicores and equals 200% of the request. It is low because the busy
		// container gets little CPU time on a loaded machine.
		const target = 10
		deployment := e2edeployment.NewDeployment("scaled", 1, labels, main.Name, main.Image, "RollingUpdate")
		deployment.Spec.Template.Spec.Containers = []v1.Container{main}
		deployment, err := f.ClientSet.AppsV1().Deployments(f.Namespace.Name).Create(ctx, deployment, metav1.CreateOptions{})
		framework.ExpectNoError(err)
		framework.ExpectNoError(e2edeployment.WaitForDeploymentComplete(f.ClientSet, deployment))
		pods, err := e2edeployment.GetPodsForDeployment(ctx, f.ClientSet, deployment)
		framework.ExpectNoError(err)
		pod := pods.Items[0]
		autoscalers := f.ClientSet.AutoscalingV2().HorizontalPodAutoscalers(f.Namespace.Name)
		_, err = autoscalers.Create(ctx, &autoscalingv2.HorizontalPodAutoscaler{
			ObjectMeta: metav1.ObjectMeta{Name: deployment.Name},
			Spec: autoscalingv2.HorizontalPodAutoscalerSpec{
				ScaleTargetRef: autoscalingv2.CrossVersionObjectReference{APIVersion: "apps/v1", Kind: "Deployment", Name: deployment.Name},
				MaxReplicas:    3,
				Metrics: []autoscalingv2.MetricSpec{{Type: autoscalingv2.ResourceMetricSourceType, Resource: &autoscalingv2.ResourceMetricSource{
					Name:   v1.ResourceCPU,
					Target: autoscalingv2.MetricTarget{Type: autoscalingv2.UtilizationMetricType, AverageUtilization: ptr.To[int32](200)},
				}}},
			},
		}, metav1.CreateOptions{})
		framework.ExpectNoError(err)
		// usage returns the pod's CPU usage in millicores, as reported by the autoscaler.
		usage := func(ctx context.Context) (int64, error) {
			autoscaler, err := autoscalers.Get(ctx, deployment.Name, metav1.GetOptions{})
			if err != nil || len(autoscaler.Status.CurrentMetrics) == 0 || autoscaler.Status.CurrentMetrics[0].Resource == nil {
				return -1, err
			}
			return autoscaler.Status.CurrentMetrics[0].Resource.Current.AverageValue.MilliValue(), nil
		}

		ginkgo.By("adding a container that uses all of its request")
		busy := sleepingContainer("busy")
		busy.Command = []string{"sh", "-c", "trap 'exit 0' TERM; while true; do :; done"}
		busy.Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse("200m")}
		busy.Resources.Limits = busy.Resources.Requests
		patchDynamic(ctx, f, pod.Name, patchToAdd(busy))
		gomega.Eventually(ctx, usage).WithTimeout(f.Timeouts.PodStart).WithPolling(time.Second).Should(gomega.BeNumerically(">", target))

		ginkgo.By("removing the container immediately after the next scrape")
		measured := func(ctx context.Context) (time.Time, error) {
			podMetrics, err := metrics.MetricsV1beta1().PodMetricses(f.Namespace.Name).Get(ctx, pod.Name, metav1.GetOptions{})
			if err != nil {
				return time.Time{}, err
			}
			return podMetrics.Timestamp.Time, nil
		}
		before, err := measured(ctx)
		framework.ExpectNoError(err)
		gomega.Eventually(ctx, measured).WithTimeout(f.Timeouts.PodStart).WithPolling(500 * time.Millisecond).Should(gomega.BeTemporally(">", before))
		patchDynamic(ctx, f, pod.Name, patchToRemove(busy.Name))

		// New metrics take up to 40 seconds if one scrape fails, and the autoscaler takes up to 15 more
		// seconds to read them.
		gomega.Eventually(ctx, usage).WithTimeout(f.Timeouts.PodStart).WithPolling(time.Second).Should(gomega.And(gomega.BeNumerically(">=", 0), gomega.BeNumerically("<", target)))
		scale, err := f.ClientSet.AppsV1().Deployments(f.Namespace.Name).GetScale(ctx, deployment.Name, metav1.GetOptions{})
		framework.ExpectNoError(err)
		gomega.Expect(scale.Spec.Replicas).To(gomega.Equal(int32(1)), "replicas after a removal")
	})
})

// startMetricsServer runs the metrics-server binary from the test binary's directory until the spec
// completes. It registers the metrics API with the local cluster and returns a client for that API.
// The spec is skipped if there is no local cluster.
func startMetricsServer(ctx context.Context, f *framework.Framework, resolution time.Duration) metricsclient.Interface {
	ginkgo.GinkgoHelper()
	newLocalDaemon("kubelet")
	executable, err := os.Executable()
	framework.ExpectNoError(err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	framework.ExpectNoError(err)
	port := listener.Addr().(*net.TCPAddr).Port
	framework.ExpectNoError(listener.Close())
	kubeconfig := framework.TestContext.KubeConfig
	server := exec.Command(filepath.Join(filepath.Dir(executable), "metrics-server"),
		"--kubeconfig="+kubeconfig, "--authentication-kubeconfig="+kubeconfig, "--authorization-kubeconfig="+kubeconfig,
		"--bind-address=127.0.0.1", fmt.Sprintf("--secure-port=%d", port), "--cert-dir="+ginkgo.GinkgoT().TempDir(),
		"--kubelet-use-node-status-port", fmt.Sprintf("--metric-resolution=%s", resolution))
	server.Stdout = ginkgo.GinkgoWriter
	server.Stderr = ginkgo.GinkgoWriter
	framework.ExpectNoError(server.Start())
	ginkgo.DeferCleanup(func() {
		framework.ExpectNoError(server.Process.Kill())
		_ = server.Wait() // Wait always returns an error for a killed process.
	})

	service, err := f.ClientSet.CoreV1().Services(f.Namespace.Name).Create(ctx, &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: "metrics-server"},
		Spec:       v1.ServiceSpec{Type: v1.ServiceTypeExternalName, ExternalName: "localhost", Ports: []v1.ServicePort{{Port: int32(port)}}},
	}, metav1.CreateOptions{})
	framework.ExpectNoError(err)
	aggregator, err := aggregatorclient.NewForConfig(f.ClientConfig())
	framework.ExpectNoError(err)
	apiService, err := aggregator.ApiregistrationV1().APIServices().Create(ctx, &apiregistrationv1.APIService{
		ObjectMeta: metav1.ObjectMeta{Name: "v1beta1.metrics.k8s.io"},
		Spec: apiregistrationv1.APIServiceSpec{
			Group: "metrics.k8s.io", Version: "v1beta1", GroupPriorityMinimum: 100, VersionPriority: 100, InsecureSkipTLSVerify: true,
			Service: &apiregistrationv1.ServiceReference{Namespace: service.Namespace, Name: service.Name, Port: ptr.To(int32(port))},
		},
	}, metav1.CreateOptions{})
	framework.ExpectNoError(err)
	// An unavailable APIService blocks the deletion of all namespaces.
	ginkgo.DeferCleanup(aggregator.ApiregistrationV1().APIServices().Delete, apiService.Name, metav1.DeleteOptions{})
	client, err := metricsclient.NewForConfig(f.ClientConfig())
	framework.ExpectNoError(err)
	gomega.Eventually(ctx, func(ctx context.Context) error {
		_, err := client.MetricsV1beta1().NodeMetricses().List(ctx, metav1.ListOptions{})
		return err
	}).WithTimeout(f.Timeouts.PodStart).Should(gomega.Succeed(), "list metrics")
	return client
}
