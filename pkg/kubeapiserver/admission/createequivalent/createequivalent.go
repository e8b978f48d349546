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

// Package createequivalent applies the webhooks and policies that were written for pods to updates
// of pods/dynamic. It is an opt-in alternative to fail-closed admission, which denies such an
// update unless every webhook and policy matches pods/dynamic.
//
// Webhooks and policies receive up to four requests, and match each as usual:
//  1. The actual request.
//  2. If the update adds containers or volumes, a CREATE of the resulting pod.
//  3. An UPDATE of pods.
//  4. An UPDATE of pods/resize.
//
// One rule covers additions. An addition is accepted only if the CREATE is. Each added container is
// then stored as the CREATE would store it. If the container depends on another change that the
// CREATE makes, the addition is denied, because the rest of a running pod cannot change. Validators
// see the spec that will be stored.
package createequivalent

import (
	"context"
	"errors"
	"fmt"
	"maps"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/admission"
	mutatingpolicy "k8s.io/apiserver/pkg/admission/plugin/policy/mutating"
	validatingpolicy "k8s.io/apiserver/pkg/admission/plugin/policy/validating"
	mutatingwebhook "k8s.io/apiserver/pkg/admission/plugin/webhook/mutating"
	validatingwebhook "k8s.io/apiserver/pkg/admission/plugin/webhook/validating"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
	"k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission"
	registrypod "k8s.io/kubernetes/pkg/registry/core/pod"
)

// Decorator wraps the plugins that dispatch to webhooks and policies. Use it for one admission
// chain.
type Decorator struct {
	mutators []admission.MutationInterface
}

// Decorate implements admission.Decorator.
func (d *Decorator) Decorate(plugin admission.Interface, name string) admission.Interface {
	switch name {
	case mutatingpolicy.PluginName, mutatingwebhook.PluginName:
		d.mutators = append(d.mutators, plugin.(admission.MutationInterface))
		return mutator{MutationInterface: plugin.(admission.MutationInterface), chain: d, index: len(d.mutators) - 1}
	case validatingpolicy.PluginName, validatingwebhook.PluginName:
		return validator{plugin.(admission.ValidationInterface)}
	}
	return plugin
}

type mutator struct {
	admission.MutationInterface
	chain *Decorator
	index int
}

// Admit implements admission.MutationInterface. The last mutating plugin sends each equivalent
// request through all mutating plugins, so that a webhook sees what a policy did to that request.
func (m mutator) Admit(ctx context.Context, a admission.Attributes, o admission.ObjectInterfaces) error {
	if err := m.MutationInterface.Admit(ctx, a, o); err != nil || !podadmission.IsDynamicUpdate(a) || m.index < len(m.chain.mutators)-1 {
		return err
	}
	pod, oldPod, state, err := unpack(ctx, a)
	if err != nil {
		return err
	}
	// Anticipate validation, so that each mutator does not get copies of a huge pod.
	if err := registrypod.ValidateDynamicPodSize(pod, oldPod); err != nil {
		return admission.NewForbidden(a, err)
	}
	if err := validateUniqueNames(pod); err != nil {
		return apierrors.NewInvalid(api.Kind("Pod"), a.GetName(), field.ErrorList{err})
	}
	mutate := func(r *request) error {
		for _, plugin := range m.chain.mutators {
			if err := r.send(ctx, o, plugin.Admit); err != nil {
				return err
			}
		}
		return nil
	}

	// Some injectors change only the first container.
	if state.Reorder != nil {
		state.Reorder(pod, oldPod)
	}
	// If the API server retries the update, the value is from the previous attempt.
	if !a.GetReinvocationContext().IsReinvoke() {
		state.Value = nil
	}
	create := creationFor(a, state, pod, oldPod)
	if create != nil {
		if err := mutate(create.request); err != nil {
			return err
		}
		if err := create.applyTo(pod, oldPod); err != nil {
			return create.deny(err)
		}
	}

	update := newUpdate(a, pod.DeepCopy(), "")
	if err := mutate(update); err != nil {
		return err
	}
	if err := checkNotUndone(update, pod, oldPod, mutate); err != nil {
		return err
	}
	if err := applyUpdate(pod, oldPod, update.pod); err != nil {
		return update.deny(err)
	}

	resize := newUpdate(a, pod.DeepCopy(), "resize")
	if err := mutate(resize); err != nil {
		return err
	}
	if err := applyResize(pod, oldPod, resize.pod); err != nil {
		return resize.deny(err)
	}

	// Check last, because a mutator for UPDATE may have stored a dependency, and because a reinvoked
	// mutator may undo a change.
	if reinvocation := a.GetReinvocationContext(); create != nil && (reinvocation.IsReinvoke() || !reinvocation.ShouldReinvoke()) {
		return create.checkDependencies(pod, oldPod)
	}
	return nil
}

// unpack returns the pods and the state of an update of pods/dynamic.
func unpack(ctx context.Context, a admission.Attributes) (pod, oldPod *api.Pod, state *registrypod.AdmissionState, err error) {
	state = registrypod.AdmissionStateFrom(ctx)
	if state == nil {
		return nil, nil, nil, apierrors.NewInternalError(errors.New("the request has no admission state"))
	}
	pod, oldPod, err = podadmission.PodsOf(a)
	return pod, oldPod, state, err
}

// addedContainers returns pointers into pod.
func addedContainers(pod, oldPod *api.Pod) (added []*api.Container) {
	for _, i := range pods.DiffContainers(pod.Spec.Containers, oldPod.Spec.Containers).Added {
		added = append(added, &pod.Spec.Containers[i])
	}
	return added
}

// addedVolumes returns pointers into pod.
func addedVolumes(pod, oldPod *api.Pod) (added []*api.Volume) {
	for _, i := range pods.DiffVolumes(pod.Spec.Volumes, oldPod.Spec.Volumes).Added {
		added = append(added, &pod.Spec.Volumes[i])
	}
	return added
}

type validator struct {
	admission.ValidationInterface
}

// Validate implements admission.ValidationInterface.
func (v validator) Validate(ctx context.Context, a admission.Attributes, o admission.ObjectInterfaces) error {
	if err := v.ValidationInterface.Validate(ctx, a, o); err != nil || !podadmission.IsDynamicUpdate(a) {
		return err
	}
	pod, oldPod, state, err := unpack(ctx, a)
	if err != nil {
		return err
	}
	var requests []*request
	if create := creationFor(a, state, pod, oldPod); create != nil {
		requests = append(requests, create.forValidation(a, pod, pod.Labels))
		// For an update, an object selector matches either the old or the new labels.
		if !maps.Equal(pod.Labels, oldPod.Labels) {
			r := create.forValidation(a, pod, oldPod.Labels)
			r.name = "as-create-with-old-labels"
			r.description += " with its old labels"
			requests = append(requests, r)
		}
	}
	for _, r := range append(requests, newUpdate(a, pod, ""), newUpdate(a, pod, "resize")) {
		if err := r.send(ctx, o, v.ValidationInterface.Validate); err != nil {
			return err
		}
	}
	return nil
}

// send passes the request to a plugin, unless the actual request is canceled.
func (r *request) send(ctx context.Context, o admission.ObjectInterfaces, plugin func(context.Context, admission.Attributes, admission.ObjectInterfaces) error) error {
	if err := ctx.Err(); err != nil {
		return apierrors.NewTimeoutError(err.Error(), 0)
	}
	if err := plugin(ctx, r, o); err != nil {
		return r.explain(err)
	}
	return nil
}

// deny returns a Forbidden error for the actual request.
func (r *request) deny(err error) error {
	return r.explain(admission.NewForbidden(r.Attributes, err))
}

// explain adds the type of the request to the message of a denial, because the user did not send
// that request.
func (r *request) explain(err error) error {
	status := apierrors.NewInternalError(err).ErrStatus
	if statusErr, ok := errors.AsType[*apierrors.StatusError](err); ok {
		status = statusErr.ErrStatus
	}
	suffix := fmt.Sprintf(" (pods/dynamic was evaluated as %s)", r.description)
	status.Message += suffix
	// For the reason Invalid, kubectl prints only the causes.
	if status.Details != nil && len(status.Details.Causes) > 0 {
		status.Details = status.Details.DeepCopy()
		status.Details.Causes[len(status.Details.Causes)-1].Message += suffix
	}
	return &apierrors.StatusError{ErrStatus: status}
}
