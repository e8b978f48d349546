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

package endpointslice

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/informers"
	clientset "k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	restclient "k8s.io/client-go/rest"
	kubeapiservertesting "k8s.io/kubernetes/cmd/kube-apiserver/app/testing"
	"k8s.io/kubernetes/pkg/controller/endpoint"
	"k8s.io/kubernetes/pkg/controller/endpointslice"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/test/integration/dynamicnode"
	"k8s.io/kubernetes/test/integration/framework"
	"k8s.io/kubernetes/test/utils/ktesting"
	"k8s.io/utils/ptr"
)

// endpointsControllers is a test fixture that runs the Endpoints and EndpointSlice controllers
// against an API server with DynamicContainers enabled.
type endpointsControllers struct {
	client     clientset.Interface
	pods       corelisters.PodLister // the controllers' informer cache
	writes     atomic.Int64          // number of Endpoints and EndpointSlice writes
	namespaces int                   // number of namespaces created
}

type roundTripperFunc func(*http.Request) (*http.Response, error)

func (f roundTripperFunc) RoundTrip(request *http.Request) (*http.Response, error) { return f(request) }

func startEndpointsControllers(t *testing.T) *endpointsControllers {
	t.Helper()
	featurestesting.SetDynamicContainersDuringTest(t, true)
	// Disable ServiceAccount admission plugin as we don't have serviceaccount controller running.
	server := kubeapiservertesting.StartTestServerOrDie(t, nil, framework.DefaultTestServerFlags(), framework.SharedEtcd())
	t.Cleanup(server.TearDownFn)
	c := &endpointsControllers{client: clientset.NewForConfigOrDie(server.ClientConfig)}
	dynamicnode.Create(t, c.client)

	config := restclient.CopyConfig(server.ClientConfig)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripperFunc(func(request *http.Request) (*http.Response, error) {
			if request.Method != http.MethodGet && strings.Contains(request.URL.Path, "/endpoint") {
				c.writes.Add(1)
			}
			return next.RoundTrip(request)
		})
	})
	client := clientset.NewForConfigOrDie(config)
	tCtx := ktesting.Init(t)
	factory := informers.NewSharedInformerFactory(client, 0)
	c.pods = factory.Core().V1().Pods().Lister()
	endpointsController := endpoint.NewEndpointController(tCtx, factory.Core().V1().Pods(), factory.Core().V1().Services(), factory.Core().V1().Endpoints(), client, 0)
	slicesController := endpointslice.NewController(tCtx, factory.Core().V1().Pods(), factory.Core().V1().Services(), factory.Core().V1().Nodes(), factory.Discovery().V1().EndpointSlices(), 100, client, 0)
	factory.Start(tCtx.Done())
	go endpointsController.Run(tCtx, 1)
	go slicesController.Run(tCtx, 1)
	return c
}

// servedPod is a running pod and a Service that targets the pod's port named "http".
type servedPod struct {
	*endpointsControllers
	pod     *corev1.Pod
	service *corev1.Service
}

func (c *endpointsControllers) createServedPod(t *testing.T, spec corev1.PodSpec) *servedPod {
	t.Helper()
	c.namespaces++
	namespace := framework.CreateNamespaceOrDie(c.client, fmt.Sprintf("dynamic-containers-%d", c.namespaces), t)
	t.Cleanup(func() { framework.DeleteNamespaceOrDie(c.client, namespace, t) })
	selector := map[string]string{"app": "test"}
	service, err := c.client.CoreV1().Services(namespace.Name).Create(t.Context(), &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: "test"},
		Spec:       corev1.ServiceSpec{Selector: selector, Ports: []corev1.ServicePort{{Port: 80, TargetPort: intstr.FromString("http")}}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	spec.NodeName = dynamicnode.Name
	pod, err := c.client.CoreV1().Pods(namespace.Name).Create(t.Context(), &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "test", Labels: selector}, Spec: spec}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return &servedPod{endpointsControllers: c, pod: pod, service: service}
}

// setContainers changes the containers of the running pod.
func (p *servedPod) setContainers(t *testing.T, containers ...corev1.Container) {
	t.Helper()
	p.pod = dynamicnode.SetContainers(t, p.client, p.pod, containers...)
}

func (p *servedPod) report(t *testing.T, statuses ...corev1.ContainerStatus) {
	t.Helper()
	p.pod = dynamicnode.Report(t, p.client, p.pod, corev1.PodRunning, statuses...)
}

// served returns the addresses in the Service's Endpoints and EndpointSlices, and the "step" label
// of each of those objects.
func (p *servedPod) served(ctx context.Context) (endpoints, endpointSlices, steps []string, err error) {
	address := func(ip string, port int32, ready bool) string {
		if !ready {
			return fmt.Sprintf("%s:%d, not ready", ip, port)
		}
		return fmt.Sprintf("%s:%d", ip, port)
	}
	object, err := p.client.CoreV1().Endpoints(p.pod.Namespace).Get(ctx, p.service.Name, metav1.GetOptions{})
	if err != nil {
		return nil, nil, nil, err
	}
	steps = append(steps, object.Labels["step"])
	for _, subset := range object.Subsets {
		for _, port := range subset.Ports {
			for _, ready := range subset.Addresses {
				endpoints = append(endpoints, address(ready.IP, port.Port, true))
			}
			for _, notReady := range subset.NotReadyAddresses {
				endpoints = append(endpoints, address(notReady.IP, port.Port, false))
			}
		}
	}
	list, err := p.client.DiscoveryV1().EndpointSlices(p.pod.Namespace).List(ctx, metav1.ListOptions{LabelSelector: discovery.LabelServiceName + "=" + p.service.Name})
	if err != nil {
		return nil, nil, nil, err
	}
	for _, slice := range list.Items {
		steps = append(steps, slice.Labels["step"])
		for _, port := range slice.Ports {
			for _, endpoint := range slice.Endpoints {
				endpointSlices = append(endpointSlices, address(endpoint.Addresses[0], *port.Port, *endpoint.Conditions.Ready))
			}
		}
	}
	return endpoints, endpointSlices, steps, nil
}

func (p *servedPod) waitFor(t *testing.T, description string, done func(endpoints, endpointSlices, steps []string) bool) {
	t.Helper()
	var last string
	if err := wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, 2*time.Minute, true, func(ctx context.Context) (bool, error) {
		endpoints, endpointSlices, steps, err := p.served(ctx)
		last = fmt.Sprintf("Endpoints %q, EndpointSlices %q, error %v", endpoints, endpointSlices, err)
		return err == nil && done(endpoints, endpointSlices, steps), nil
	}); err != nil {
		t.Fatalf("%s: last seen: %s", description, last)
	}
}

// expect waits until the pod update alone causes the Service to have the wanted addresses. It then
// forces both controllers to resync the Service and verifies that the addresses do not change.
func (p *servedPod) expect(t *testing.T, step string, want ...string) {
	t.Helper()
	p.waitFor(t, fmt.Sprintf("%s: want %q", step, want), func(endpoints, endpointSlices, _ []string) bool {
		return slices.Equal(endpoints, want) && slices.Equal(endpointSlices, want)
	})

	if err := wait.PollUntilContextTimeout(t.Context(), 10*time.Millisecond, 2*time.Minute, true, func(context.Context) (bool, error) {
		pod, err := p.pods.Pods(p.pod.Namespace).Get(p.pod.Name)
		return err == nil && pod.ResourceVersion == p.pod.ResourceVersion, nil
	}); err != nil {
		t.Fatalf("%s: the informer cache did not observe the pod update: %v", step, err)
	}
	// The controllers copy the Service's labels on each sync, so a new label shows that they synced.
	p.service.Labels = map[string]string{"step": p.pod.ResourceVersion}
	service, err := p.client.CoreV1().Services(p.service.Namespace).Update(t.Context(), p.service, metav1.UpdateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	p.service = service
	var endpoints, endpointSlices []string
	p.waitFor(t, step+": the Service was not synced", func(e, s, steps []string) bool {
		endpoints = e
		endpointSlices = s
		return !slices.ContainsFunc(steps, func(step string) bool { return step != p.service.Labels["step"] })
	})
	if !slices.Equal(endpoints, want) || !slices.Equal(endpointSlices, want) {
		t.Errorf("%s: Endpoints %q, EndpointSlices %q, want %q", step, endpoints, endpointSlices, want)
	}
}

func containerWithPort(name string, port int32) corev1.Container {
	return corev1.Container{Name: name, Image: "image", Ports: []corev1.ContainerPort{{Name: "http", ContainerPort: port}}}
}

// A Service with a named target port routes to the container that declares the port, regardless of
// changes to other containers.
func TestServiceFollowsNamedPortOfDynamicContainers(t *testing.T) {
	controllers := startEndpointsControllers(t)
	const (
		at8080 = "10.0.0.1:8080"
		at8081 = "10.0.0.1:8081"
	)
	server := containerWithPort("server", 8080)
	other := corev1.Container{Name: "other", Image: "image"}
	added := containerWithPort("added", 8081)

	t.Run("the container with the port is removed", func(t *testing.T) {
		p := controllers.createServedPod(t, corev1.PodSpec{Containers: []corev1.Container{server, other}})
		p.report(t)
		p.expect(t, "running", at8080)
		p.setContainers(t, other)
		p.expect(t, "removed")
		p.report(t, dynamicnode.Terminated("server", 137, 0))
		p.expect(t, "terminated")
	})

	t.Run("a port is added to a pod that is not ready", func(t *testing.T) {
		p := controllers.createServedPod(t, corev1.PodSpec{Containers: []corev1.Container{other}})
		p.report(t, dynamicnode.Creating("other"))
		p.expect(t, "without the port")
		p.setContainers(t, added, other)
		p.report(t, dynamicnode.Creating("other"))
		p.expect(t, "with the port", at8081+", not ready")
		p.report(t)
		p.expect(t, "ready", at8081)
	})

	t.Run("the container with the port is replaced", func(t *testing.T) {
		p := controllers.createServedPod(t, corev1.PodSpec{Containers: []corev1.Container{server, other}})
		p.report(t)
		p.expect(t, "running", at8080)
		p.setContainers(t, added, other)
		p.expect(t, "requested")
		p.report(t, dynamicnode.Creating("added"), dynamicnode.Terminated("server", 137, 0))
		p.expect(t, "allocated", at8081+", not ready")
		p.report(t, dynamicnode.Terminated("server", 137, 0))
		p.expect(t, "running again", at8081)
	})

	t.Run("a deferred container does not take over the port", func(t *testing.T) {
		p := controllers.createServedPod(t, corev1.PodSpec{Containers: []corev1.Container{server, other}})
		p.report(t)
		p.expect(t, "running", at8080)
		p.setContainers(t, added, server, other)
		p.expect(t, "the kubelet has not observed the added container", at8080)
		p.report(t, dynamicnode.Unallocated("added"))
		p.expect(t, "deferred", at8080)
		p.setContainers(t, added, other)
		p.expect(t, "the server is removed")
		p.report(t, dynamicnode.Unallocated("added"), dynamicnode.Terminated("server", 137, 0))
		p.expect(t, "the server has terminated")
		p.report(t, dynamicnode.Terminated("server", 137, 0))
		p.expect(t, "the added container is running", at8081)
	})

	t.Run("a deferred container is removed", func(t *testing.T) {
		p := controllers.createServedPod(t, corev1.PodSpec{Containers: []corev1.Container{server, other}})
		p.report(t)
		p.setContainers(t, added, server, other)
		p.report(t, dynamicnode.Unallocated("added"))
		p.expect(t, "deferred", at8080)
		p.setContainers(t, server, other)
		p.expect(t, "removed", at8080)
		p.report(t)
		p.expect(t, "status dropped", at8080)
	})

	t.Run("a sidecar declares the port", func(t *testing.T) {
		sidecar := containerWithPort("sidecar", 8080)
		sidecar.RestartPolicy = ptr.To(corev1.ContainerRestartPolicyAlways)
		p := controllers.createServedPod(t, corev1.PodSpec{InitContainers: []corev1.Container{sidecar}, Containers: []corev1.Container{other}})
		p.report(t)
		p.expect(t, "running", at8080)
		p.setContainers(t, added, other)
		p.expect(t, "the kubelet has not observed the added container", at8080)
		p.report(t, dynamicnode.Unallocated("added"))
		p.expect(t, "deferred", at8080)
		p.report(t)
		p.expect(t, "regular containers take precedence", at8081)
		p.setContainers(t, other)
		p.expect(t, "removed", at8080)
	})
}

// Adding and removing containers that do not declare the Service's port causes no Endpoints or
// EndpointSlice writes, as long as the pod stays ready.
func TestDynamicContainersWithoutPortsWriteNoEndpoints(t *testing.T) {
	controllers := startEndpointsControllers(t)
	server := containerWithPort("server", 8080)
	other := corev1.Container{Name: "other", Image: "image"}
	p := controllers.createServedPod(t, corev1.PodSpec{Containers: []corev1.Container{server, other}})
	p.report(t)
	p.expect(t, "running", "10.0.0.1:8080")

	before := p.writes.Load()
	for i := range 20 {
		added := corev1.Container{Name: fmt.Sprintf("added-%d", i), Image: "image", Ports: []corev1.ContainerPort{{ContainerPort: 9000}}}
		p.setContainers(t, added, server, other)
		p.report(t, dynamicnode.Unallocated(added.Name))
		p.report(t)
		p.setContainers(t, server, other)
		p.report(t, dynamicnode.Terminated(added.Name, 137, 0))
	}
	// Pod updates are handled in order, so all earlier updates have been handled once the last update
	// causes a write.
	p.setContainers(t, other)
	p.waitFor(t, "removed", func(endpoints, endpointSlices, _ []string) bool { return len(endpoints)+len(endpointSlices) == 0 })
	if got := p.writes.Load() - before; got != 2 {
		t.Errorf("got %d writes of Endpoints and EndpointSlices, want one of each for the removal of the server container", got)
	}
}
