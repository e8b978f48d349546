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

package validation

import (
	"testing"

	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	"k8s.io/kubernetes/pkg/apis/core"
)

func TestValidatePodDynamicUpdateResources(t *testing.T) {
	runDynamicUpdates(t, map[string]dynamicUpdate{
		"a container without resources is added to a burstable pod": {old: change("main", requests("cpu=100m")), update: add("new")},
		"a container with cpu and memory is added to a burstable pod": {
			old:    change("main", requests("cpu=100m")),
			update: add("new", guaranteed),
		},
		"a container with requests is added to a best-effort pod": {
			update:   add("new", requests("cpu=100m")),
			wantErrs: []string{`spec.containers[2].resources: Invalid value: "Burstable": the QoS class of the pod cannot change from BestEffort to Burstable: a BestEffort pod and its containers cannot have cpu or memory`},
		},
		"pod-level requests are added to a best-effort pod": {
			update:   podResources("cpu=100m", ""),
			wantErrs: []string{`spec.resources: Invalid value: "Burstable": the QoS class of the pod cannot change from BestEffort to Burstable: a BestEffort pod and its containers cannot have cpu or memory`},
		},
		"a container without resources is added to a guaranteed pod": {
			old:      podtest.SetContainers(podtest.MakeContainer("main", guaranteed)),
			update:   tweaks(add("fine", guaranteed), add("new")),
			wantErrs: []string{`spec.containers[2].resources: Invalid value: "Burstable": the QoS class of the pod cannot change from Guaranteed to Burstable: all containers of a Guaranteed pod must`},
		},
		"a guaranteed container is added to a guaranteed pod": {
			old:    podtest.SetContainers(podtest.MakeContainer("main", guaranteed)),
			update: add("new", guaranteed),
		},
		"the only container with requests is removed": {
			old:      change("main", requests("cpu=100m")),
			update:   remove("main"),
			wantErrs: []string{`spec.containers: Invalid value: "BestEffort": the QoS class of the pod cannot change from Burstable to BestEffort: a Burstable pod must have`},
		},
		"the only container that is not guaranteed is removed": {
			old:      change("main", guaranteed),
			update:   remove("side"),
			wantErrs: []string{`spec.containers: Invalid value: "Guaranteed": the QoS class of the pod cannot change from Burstable to Guaranteed: a Burstable pod must have`},
		},
		"an image changes in a pod whose status has the wrong QoS class": {
			old:    func(pod *core.Pod) { pod.Status.QOSClass = core.PodQOSGuaranteed },
			update: change("main", image("other")),
		},
		"an added container requests hugepages": {
			old:    change("main", requests("cpu=100m")),
			update: add("new", limits("cpu=100m,hugepages-2Mi=2Mi")),
			wantErrs: []string{
				`spec.containers[2].resources.limits[hugepages-2Mi]: Unsupported value: "hugepages-2Mi": containers added to a running pod can only request cpu and memory`,
				`spec.containers[2].resources.requests[hugepages-2Mi]: Unsupported value: "hugepages-2Mi": containers added to a running pod can only request cpu and memory`,
			},
		},
		"an added container requests an extended resource": {
			update: add("new", limits("example.com/gpu=1")),
			wantErrs: []string{
				`spec.containers[2].resources.limits[example.com/gpu]: Unsupported value`,
				`spec.containers[2].resources.requests[example.com/gpu]: Unsupported value`,
			},
		},
		"an added container requests ephemeral storage": {
			update:   add("new", requests("ephemeral-storage=1Gi")),
			wantErrs: []string{`spec.containers[2].resources.requests[ephemeral-storage]: Unsupported value`},
		},
		"an added container requests more than the pod-level request": {
			opts:     func(opts *PodValidationOptions) { opts.PodLevelResourcesEnabled = true },
			old:      podResources("cpu=1", ""),
			update:   add("new", requests("cpu=2")),
			wantErrs: []string{`spec.resources.requests[cpu]: Invalid value: "1": must be greater than or equal to aggregate container requests of 2`},
		},
		"an added container fits into the pod-level request": {old: podResources("cpu=1", ""), update: add("new", requests("cpu=1"))},
		"a container is added to a pod with pod-level resources that cannot be resized": {
			opts:     func(opts *PodValidationOptions) { opts.InPlacePodLevelResourcesVerticalScalingEnabled = false },
			old:      podResources("cpu=1", ""),
			update:   add("new"),
			wantErrs: []string{`spec.resources: Forbidden: a pod with pod-level resources cannot be resized or have containers added or removed: the InPlacePodLevelResourcesVerticalScaling feature gate is disabled`},
		},
		"empty pod-level resources are added": {
			update:   podResources("", ""),
			wantErrs: []string{`spec.resources: Forbidden: an empty resources field`},
		},
		"empty pod-level resources are added together with a container": {
			update:   tweaks(add("new"), podResources("", "")),
			wantErrs: []string{`spec.resources: Forbidden: an empty resources field`},
		},
		"a container is added to a pod with empty pod-level resources": {old: podResources("", ""), update: add("new")},
		"the pod-level resources grow with an added container": {
			old:    podResources("cpu=1", ""),
			update: tweaks(add("new", requests("cpu=2")), podResources("cpu=2", "")),
		},
		"the pod-level hugepages change": {
			old:    podResources("cpu=1", ""),
			update: podResources("cpu=1,hugepages-2Mi=2Mi", "hugepages-2Mi=2Mi"),
			wantErrs: []string{
				`spec.resources.limits[hugepages-2Mi]: Forbidden: only cpu and memory can be changed`,
				`spec.resources.requests[hugepages-2Mi]: Forbidden: only cpu and memory can be changed`,
			},
		},
	})
}
