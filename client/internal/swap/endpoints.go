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

package swap

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
)

// endpoints says which pods serve which Services. It omits the Services with
// publishNotReadyAddresses, because a drain has no effect on those.
type endpoints struct {
	byPod     map[types.UID][]endpoint
	byService map[string][]endpoint
}

// endpoint is the membership of a pod in a Service.
type endpoint struct {
	service string
	pod     types.UID
	serving bool
	// dnsName is the endpoint's own name in a headless Service, or "". No peer can serve that name.
	dnsName string
}

func indexEndpoints(services []*v1.Service, endpointSlices []*discoveryv1.EndpointSlice) *endpoints {
	ignored, headless := sets.New[string](), sets.New[string]()
	for _, service := range services {
		if service.Spec.PublishNotReadyAddresses {
			ignored.Insert(service.Name)
		}
		if service.Spec.ClusterIP == v1.ClusterIPNone {
			headless.Insert(service.Name)
		}
	}
	index := &endpoints{byPod: map[types.UID][]endpoint{}, byService: map[string][]endpoint{}}
	for _, slice := range endpointSlices {
		service := slice.Labels[discoveryv1.LabelServiceName]
		for _, listed := range slice.Endpoints {
			if listed.TargetRef == nil || ignored.Has(service) {
				continue
			}
			// A terminating pod can still be serving, but not for long.
			serving := ptr.Deref(listed.Conditions.Serving, true) && !ptr.Deref(listed.Conditions.Terminating, false)
			e := endpoint{service: service, pod: listed.TargetRef.UID, serving: serving}
			if listed.Hostname != nil && headless.Has(service) {
				e.dnsName = *listed.Hostname + "." + service
			}
			index.byPod[e.pod] = append(index.byPod[e.pod], e)
			index.byService[service] = append(index.byService[service], e)
		}
	}
	return index
}

// lists returns true if a Service lists the pod as serving or, if serving is false, as not serving.
func (index *endpoints) lists(pod *v1.Pod, serving bool) bool {
	return slices.ContainsFunc(index.byPod[pod.UID], func(e endpoint) bool { return e.serving == serving })
}

// hasPeer returns true if another pod of the endpoint's Service matches.
func (index *endpoints) hasPeer(own endpoint, matches func(endpoint) bool) bool {
	return slices.ContainsFunc(index.byService[own.service], func(e endpoint) bool { return e.pod != own.pod && matches(e) })
}

// dependentServices returns the sorted names of the pod's Services that no other pod serves.
func (index *endpoints) dependentServices(pod *v1.Pod) []string {
	names := sets.New[string]()
	for _, own := range index.byPod[pod.UID] {
		if !index.hasPeer(own, func(e endpoint) bool { return e.serving }) {
			names.Insert(own.service)
		}
	}
	return sets.List(names)
}

// isNeeded returns true if a drain of the pod would prolong the outage of a Service (U7).
func (index *endpoints) isNeeded(pod *v1.Pod) bool {
	return len(index.dependentServices(pod)) > 0
}

// dnsName returns the name that resolves only while the pod is Ready, or "". A pod has at most one,
// because only the Service that is named as its subdomain lists its hostname. If that Service has a
// cluster IP, the name is not found, and no warning mentions it.
func (index *endpoints) dnsName(pod *v1.Pod) string {
	for _, own := range index.byPod[pod.UID] {
		if own.dnsName != "" {
			return own.dnsName
		}
	}
	return ""
}

// hasEndpoint returns true if a Service lists the pod.
func (index *endpoints) hasEndpoint(pod *v1.Pod) bool {
	return len(index.byPod[pod.UID]) > 0
}

// mayDrain returns true if a drain moves traffic to other pods, and other pods serve all of the
// pod's Services. If each endpoint has its own DNS name, a drain only takes that name away (U7).
func (index *endpoints) mayDrain(pod *v1.Pod) bool {
	sharesTraffic := slices.ContainsFunc(index.byPod[pod.UID], func(e endpoint) bool { return e.dnsName == "" })
	return sharesTraffic && !index.isNeeded(pod)
}
