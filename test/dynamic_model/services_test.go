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

package dynamicmodel

import (
	"context"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

const (
	// portName is the name by which a Service refers to the port of a container.
	portName = "http"
	// servedLabel must be "true" for the pod's Service to select the pod.
	servedLabel = "served"
)

// servicePort is a container port that the named Service targets.
type servicePort struct {
	service string
	port    int32
}

// checkEndpoints returns an error unless the pod's Service targets the first container that has a
// port. The endpoint must be ready if and only if all containers, except removed ones, are ready.
func (m *machine) checkEndpoints(p *pod, current *v1.Pod) error {
	found, err := m.client.DiscoveryV1().EndpointSlices(m.namespace).List(context.Background(), metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + p.name})
	if err != nil {
		return err
	}
	var got, want []string
	for i := range found.Items {
		got = append(got, describeEndpoints(&found.Items[i])...)
	}
	isReady := !slices.ContainsFunc(current.Status.ContainerStatuses, func(s v1.ContainerStatus) bool {
		return !s.Ready && !p.find(s.Name).removed
	})
	i := slices.IndexFunc(p.spec.Containers, func(c v1.Container) bool { return len(c.Ports) > 0 })
	if i >= 0 && current.Labels[servedLabel] == "true" {
		want = append(want, describeEndpoint(current.Status.PodIP, p.spec.Containers[i].Ports[0].ContainerPort, isReady))
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("the Service has endpoints %q, want %q", got, want)
	}
	return nil
}

func describeEndpoints(slice *discoveryv1.EndpointSlice) []string {
	var all []string
	for _, endpoint := range slice.Endpoints {
		for _, port := range slice.Ports {
			all = append(all, describeEndpoint(endpoint.Addresses[0], ptr.Deref(port.Port, 0), ptr.Deref(endpoint.Conditions.Ready, true)))
		}
	}
	return all
}

func describeEndpoint(address string, port int32, isReady bool) string {
	return fmt.Sprintf("%s:%d, ready: %v", address, port, isReady)
}

// observeEndpoints records the ports that a Service targets.
func (h *history) observeEndpoints(slice *discoveryv1.EndpointSlice) {
	h.lock.Lock()
	defer h.lock.Unlock()
	for _, port := range slice.Ports {
		if len(slice.Endpoints) > 0 {
			h.ports.Insert(servicePort{slice.Labels[discoveryv1.LabelServiceName], ptr.Deref(port.Port, 0)})
		}
	}
}

// wasEndpoint returns true if the pod's Service has ever targeted the port, even briefly.
func (h *history) wasEndpoint(p *pod, port int32) bool {
	h.lock.Lock()
	defer h.lock.Unlock()
	return h.ports.Has(servicePort{p.name, port})
}
