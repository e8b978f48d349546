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
// Each plugin that dispatches to webhooks or policies receives up to four requests, and matches
// each as usual:
//  1. The actual request.
//  2. An UPDATE of pods.
//  3. An UPDATE of pods/resize.
//  4. If the update adds containers, a dry-run CREATE of the resulting pod.
package createequivalent

import (
	"context"
	"errors"
	"fmt"
	"maps"

	apiequality "k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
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

// Decorate is an admission.DecoratorFunc. It wraps the plugins that dispatch to webhooks and
// policies, and returns other plugins unchanged.
func Decorate(plugin admission.Interface, name string) admission.Interface {
	switch name {
	case mutatingpolicy.PluginName, mutatingwebhook.PluginName:
		return mutator{plugin.(admission.MutationInterface)}
	case validatingpolicy.PluginName, validatingwebhook.PluginName:
		return validator{plugin.(admission.ValidationInterface)}
	}
	return plugin
}

type mutator struct {
	admission.MutationInterface
}

// Admit implements admission.MutationInterface. It applies a part of each equivalent request's
// mutation to the pod, and returns a Forbidden error if that part is incomplete without the rest.
func (m mutator) Admit(ctx context.Context, a admission.Attributes, o admission.ObjectInterfaces) error {
	if err := m.MutationInterface.Admit(ctx, a, o); err != nil || !podadmission.IsDynamicUpdate(a) {
		return err
	}
	pod, oldPod, err := podadmission.PodsOf(a)
	if err != nil {
		return err
	}
	added := pods.DiffContainers(pod.Spec.Containers, oldPod.Spec.Containers).Added
	if len(added) > 0 && len(pod.Spec.Containers) > registrypod.MaxDynamicContainers {
		// Validation would reject the update too, but only after work that is quadratic in its size.
		return admission.NewForbidden(a, fmt.Errorf("spec.containers: pods/dynamic allows at most %d regular containers; remove containers first, or use another pod", registrypod.MaxDynamicContainers))
	}
	addedVolumes := pods.DiffVolumes(pod.Spec.Volumes, oldPod.Spec.Volumes).Added
	if len(addedVolumes) > 0 && len(pod.Spec.Volumes) > registrypod.MaxDynamicVolumes {
		return admission.NewForbidden(a, fmt.Errorf("spec.volumes: pods/dynamic allows at most %d volumes; remove volumes first, or use another pod", registrypod.MaxDynamicVolumes))
	}
	admit := func(r *request, apply func(pod, mutated *api.Pod) error) error {
		original := r.pod
		r.pod = original.DeepCopy()
		err := m.MutationInterface.Admit(ctx, r, o)
		if err == nil && !apiequality.Semantic.DeepEqual(r.pod, original) {
			if err = apply(pod, r.pod); err != nil {
				err = admission.NewForbidden(a, err)
			}
		}
		return r.explain(err)
	}
	if err := admit(newUpdate(a, pod, ""), applyUpdate); err != nil {
		return err
	}
	if err := admit(newUpdate(a, pod, "resize"), applyResize); err != nil || !hasAdditions(pod, oldPod) {
		return err
	}
	return admit(newCreate(a, pod, pod.Labels), func(pod, mutated *api.Pod) error {
		if err := applyToAddedVolumes(pod, oldPod, mutated); err != nil {
			return err
		}
		return applyCreate(pod, mutated, added)
	})
}

// hasAdditions returns true if the update adds a container or a volume.
func hasAdditions(pod, oldPod *api.Pod) bool {
	return len(pods.DiffContainers(pod.Spec.Containers, oldPod.Spec.Containers).Added) > 0 || len(pods.DiffVolumes(pod.Spec.Volumes, oldPod.Spec.Volumes).Added) > 0
}

type validator struct {
	admission.ValidationInterface
}

// Validate implements admission.ValidationInterface.
func (v validator) Validate(ctx context.Context, a admission.Attributes, o admission.ObjectInterfaces) error {
	if err := v.ValidationInterface.Validate(ctx, a, o); err != nil || !podadmission.IsDynamicUpdate(a) {
		return err
	}
	pod, oldPod, err := podadmission.PodsOf(a)
	if err != nil {
		return err
	}
	requests := []*request{newUpdate(a, pod, ""), newUpdate(a, pod, "resize")}
	if hasAdditions(pod, oldPod) {
		requests = append(requests, newCreate(a, pod, pod.Labels))
		// For an update, an object selector matches either the old or the new labels.
		if !maps.Equal(pod.Labels, oldPod.Labels) {
			r := newCreate(a, pod, oldPod.Labels)
			r.name, r.description = "as-create-with-old-labels", r.description+" with its old labels"
			requests = append(requests, r)
		}
	}
	for _, r := range requests {
		if err := v.ValidationInterface.Validate(ctx, r, o); err != nil {
			return r.explain(err)
		}
	}
	return nil
}

// explain adds the type of the request to the message of a denial, because the user did not send
// that request.
func (r *request) explain(err error) error {
	if err == nil {
		return nil
	}
	status := apierrors.NewInternalError(err).ErrStatus
	if statusErr, ok := errors.AsType[*apierrors.StatusError](err); ok {
		status = statusErr.ErrStatus
	}
	status.Message = fmt.Sprintf("%s (pods/dynamic was evaluated as %s)", status.Message, r.description)
	return &apierrors.StatusError{ErrStatus: status}
}
