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
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	imageutils "k8s.io/kubernetes/test/utils/image"
	admissionapi "k8s.io/pod-security-admission/api"
)

var _ = SIGDescribe("Dynamic Containers behind a Service", framework.WithFeatureGate(features.DynamicContainers), func() {
	f := framework.NewDefaultFramework("dynamic-containers-service")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline

	// serverContainer returns a container that responds with its own name on a port named "http".
	serverContainer := func(name string, port int32) v1.Container {
		return v1.Container{
			Name:  name,
			Image: imageutils.GetE2EImage(imageutils.Agnhost),
			Args:  []string{"netexec", fmt.Sprintf("--http-port=%d", port), "--udp-port=-1", "--http-override=/echo?msg=" + name},
			Ports: []v1.ContainerPort{{Name: "http", ContainerPort: port}},
		}
	}

	ginkgo.It("should route traffic for a named port to the container that declares the port", func(ctx context.Context) {
		podClient := e2epod.NewPodClient(f)
		client := podClient.CreateSync(ctx, e2epod.NewAgnhostPod(f.Namespace.Name, "client", nil, nil, nil, "netexec", "--http-port=8080", "--udp-port=-1"))
		pod := dynamicPod("main")
		pod.Labels = map[string]string{"name": "dynamic"}
		pod.Spec.Containers = append(pod.Spec.Containers, serverContainer("blue", 8080))
		pod = podClient.CreateSync(ctx, pod)
		service, err := f.ClientSet.CoreV1().Services(f.Namespace.Name).Create(ctx, &v1.Service{
			ObjectMeta: metav1.ObjectMeta{Name: "dynamic"},
			Spec:       v1.ServiceSpec{Selector: pod.Labels, Ports: []v1.ServicePort{{Port: 80, TargetPort: intstr.FromString("http")}}},
		}, metav1.CreateOptions{})
		framework.ExpectNoError(err)

		// probeService returns the ports in the EndpointSlices, followed by the name of the container
		// that responds to a request from the client pod.
		probeService := func(ctx context.Context) (string, error) {
			slices, err := f.ClientSet.DiscoveryV1().EndpointSlices(f.Namespace.Name).List(ctx, metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + service.Name})
			if err != nil {
				return "", err
			}
			var ports []string
			for _, slice := range slices.Items {
				for _, port := range slice.Ports {
					ports = append(ports, fmt.Sprint(*port.Port))
				}
			}
			body, err := f.ClientSet.CoreV1().Pods(f.Namespace.Name).ProxyGet("http", client.Name, "8080", "dial", map[string]string{
				"host": service.Spec.ClusterIP, "port": "80", "protocol": "http", "request": "hostname", "tries": "1",
			}).DoRaw(ctx)
			if err != nil {
				return "", err
			}
			var dialed struct{ Responses []string }
			if err := json.Unmarshal(body, &dialed); err != nil {
				return "", err
			}
			return strings.Join(append(ports, dialed.Responses...), " "), nil
		}
		expect := func(want string) {
			ginkgo.GinkgoHelper()
			gomega.Eventually(ctx, probeService).WithTimeout(f.Timeouts.PodStart).Should(gomega.Equal(want))
			// Verify that the result is stable. gomega.Consistently would be flaky here, because a single
			// request can time out.
			time.Sleep(3 * time.Second)
			gomega.Eventually(ctx, probeService).WithTimeout(f.Timeouts.PodStart).Should(gomega.Equal(want))
		}
		expect("8080 blue")

		ginkgo.By("replacing the container")
		updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) {
			pod.Spec.Containers = []v1.Container{serverContainer("green", 8081), pod.Spec.Containers[0]}
		})
		expect("8081 green")

		ginkgo.By("removing the container")
		patchDynamic(ctx, f, pod.Name, patchToRemove("green"))
		expect("")

		ginkgo.By("adding another container")
		patchDynamic(ctx, f, pod.Name, patchToAdd(serverContainer("red", 8082)))
		expect("8082 red")
	})
})
