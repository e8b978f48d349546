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

package limitranger

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission"
)

type limitFunc func(limitRange *corev1.LimitRange, kind string, obj runtime.Object) error

// defaultAdded wraps mutate so that an update to pods/dynamic applies defaults only to added
// containers. Existing containers may predate the LimitRange, and giving them new requests or
// limits could change the pod's QoS class. For other requests, defaultAdded returns mutate
// unchanged.
//
// The kubernetes.io/limit-ranger annotation is not updated, because it would grow with every added
// container.
func defaultAdded(a admission.Attributes, mutate limitFunc) limitFunc {
	pod, oldPod, ok := dynamicUpdate(a)
	if !ok {
		return mutate
	}
	added := pods.DiffContainers(pod.Spec.Containers, oldPod.Spec.Containers).Added
	return func(limitRange *corev1.LimitRange, kind string, _ runtime.Object) error {
		for _, i := range added {
			container := &pod.Spec.Containers[i]
			partial := singleContainerPod(container.DeepCopy())
			if err := mutate(limitRange, kind, partial); err != nil {
				return err
			}
			resources := partial.Spec.Containers[0].Resources
			if err := validateDefaults(limitRange, container, &resources); err != nil {
				return err
			}
			container.Resources = resources
		}
		return nil
	}
}

// validateDefaults returns an error if the LimitRange gives the container a default for a resource
// other than cpu and memory. Without this check, validation would reject the container because of a
// resource that the user never specified.
func validateDefaults(limitRange *corev1.LimitRange, container *api.Container, defaulted *api.ResourceRequirements) error {
	names := sets.New[string]()
	for _, list := range [][2]api.ResourceList{
		{defaulted.Requests, container.Resources.Requests},
		{defaulted.Limits, container.Resources.Limits},
	} {
		for name := range list[0] {
			if _, specified := list[1][name]; !specified && name != api.ResourceCPU && name != api.ResourceMemory {
				names.Insert(string(name))
			}
		}
	}
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("container %q would get the default for %s of LimitRange %q, but containers added to a running pod can only request cpu and memory; "+
		"remove the default from the LimitRange (including any min or max that implies it), or create a new pod with the container", container.Name, strings.Join(sets.List(names), ", "), limitRange.Name)
}

// validateChanged wraps validate so that an update to pods/dynamic is checked only for the
// resources that it changes. Otherwise, a LimitRange that is newer than the pod could block even a
// removal. For other requests, validateChanged returns validate unchanged.
//
// The constraints are enforced for each resource as follows:
//   - Container minimum and ratio: if the container is added or the resource changes.
//   - Container maximum: if the container is added or the resource increases, so a container that
//     exceeds the maximum can shrink.
//   - Pod minimum and maximum: if the pod's total increases.
//   - Pod ratio: if the pod's total increases, or if the ratio increases and the update adds or
//     resizes a container.
func validateChanged(a admission.Attributes, validate limitFunc) limitFunc {
	pod, oldPod, ok := dynamicUpdate(a)
	if !ok {
		return validate
	}
	return func(limitRange *corev1.LimitRange, kind string, obj runtime.Object) error {
		var errs []error
		removesOnly := true
		for _, changes := range []podcontainers.Changes[api.Container]{
			pods.DiffContainers(pod.Spec.Containers, oldPod.Spec.Containers),
			pods.DiffContainers(pod.Spec.InitContainers, oldPod.Spec.InitContainers),
		} {
			for i := range changes.New {
				container := singleContainerPod(&changes.New[i])
				old := &api.Pod{}
				if changes.Old[i] != nil {
					old = singleContainerPod(changes.Old[i])
				}
				if changes.Old[i] == nil || pods.IsContainerResize(&changes.New[i], changes.Old[i]) {
					removesOnly = false
				}
				grows := func(name api.ResourceName) bool { return resourceIncreases(name, container, old) }
				changes := func(name api.ResourceName) bool { return grows(name) || resourceIncreases(name, old, container) }
				errs = append(errs, validate(filterLimits(limitRange, corev1.LimitTypeContainer, changes, grows, changes), kind, container))
			}
		}
		grows := func(name api.ResourceName) bool { return resourceIncreases(name, pod, oldPod) }
		overcommits := func(name api.ResourceName) bool {
			if grows(name) {
				return true
			}
			// A removal can raise the ratio of the remaining containers, but must not be blocked.
			if removesOnly {
				return false
			}
			return ratioGrows(name, pod, oldPod)
		}
		errs = append(errs, validate(filterLimits(limitRange, corev1.LimitTypePod, grows, grows, overcommits), kind, obj))
		return utilerrors.NewAggregate(errs)
	}
}

// dynamicUpdate returns the new and the old pod of an update to pods/dynamic. ok is false for other
// requests.
func dynamicUpdate(a admission.Attributes) (pod, oldPod *api.Pod, ok bool) {
	if !podadmission.IsDynamicUpdate(a) {
		return nil, nil, false
	}
	pod, oldPod, err := podadmission.PodsOf(a)
	return pod, oldPod, err == nil
}

func singleContainerPod(container *api.Container) *api.Pod {
	return &api.Pod{Spec: api.PodSpec{Containers: []api.Container{*container}}}
}

// resourceIncreases returns true if pod has a higher request or limit for the resource than oldPod.
// A missing limit counts as higher than any other limit.
func resourceIncreases(name api.ResourceName, pod, oldPod *api.Pod) bool {
	request, limit, unlimited := usageOf(name, pod)
	oldRequest, oldLimit, oldUnlimited := usageOf(name, oldPod)
	if request.Cmp(oldRequest) > 0 {
		return true
	}
	// The totals omit containers without a limit, so compare the number of those containers first.
	if unlimited != oldUnlimited {
		return unlimited > oldUnlimited
	}
	return limit.Cmp(oldLimit) > 0
}

// ratioGrows returns true if pod has a higher limit-to-request ratio for the resource than oldPod.
func ratioGrows(name api.ResourceName, pod, oldPod *api.Pod) bool {
	request, limit, _ := usageOf(name, pod)
	oldRequest, oldLimit, _ := usageOf(name, oldPod)
	left := limit.DeepCopy()
	right := oldLimit.DeepCopy()
	left.AsDec().Mul(left.AsDec(), oldRequest.AsDec())
	right.AsDec().Mul(right.AsDec(), request.AsDec())
	return left.Cmp(right) > 0
}

// usageOf returns the pod's total request and limit for the resource, and the number of containers
// without a limit.
func usageOf(name api.ResourceName, pod *api.Pod) (request, limit resource.Quantity, unlimited int) {
	opts := podResourcesOptions{PodLevelResourcesEnabled: feature.DefaultFeatureGate.Enabled(features.PodLevelResources)}
	limited := opts.PodLevelResourcesEnabled && pod.Spec.Resources != nil && !pod.Spec.Resources.Limits.Name(name, resource.DecimalSI).IsZero()
	for i := range pod.Spec.Containers {
		if !limited && pod.Spec.Containers[i].Resources.Limits.Name(name, resource.DecimalSI).IsZero() {
			unlimited++
		}
	}
	return podRequests(pod, opts)[name], podLimits(pod, opts)[name], unlimited
}

// filterLimits returns a copy of the LimitRange that has only the limits of the given type. The
// copy includes the minimum, maximum or ratio of a resource only if the corresponding predicate
// returns true.
func filterLimits(limitRange *corev1.LimitRange, limitType corev1.LimitType, enforceMin, enforceMax, enforceRatio func(api.ResourceName) bool) *corev1.LimitRange {
	only := func(list corev1.ResourceList, enforce func(api.ResourceName) bool) corev1.ResourceList {
		result := corev1.ResourceList{}
		for name, quantity := range list {
			if enforce(api.ResourceName(name)) {
				result[name] = quantity
			}
		}
		return result
	}
	result := *limitRange
	result.Spec.Limits = nil
	for _, limit := range limitRange.Spec.Limits {
		if limit.Type == limitType {
			limit.Min = only(limit.Min, enforceMin)
			limit.Max = only(limit.Max, enforceMax)
			limit.MaxLimitRequestRatio = only(limit.MaxLimitRequestRatio, enforceRatio)
			result.Spec.Limits = append(result.Spec.Limits, limit)
		}
	}
	return &result
}
