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

package createequivalent

import (
	"fmt"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/apis/audit"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	api "k8s.io/kubernetes/pkg/apis/core"
)

// request presents an update of pods/dynamic as an equivalent request by the same user.
type request struct {
	admission.Attributes
	// name separates the request's audit annotations and reinvocation state from those of the actual
	// request. It is a DNS label.
	name string
	// description is for error messages.
	description string

	operation   admission.Operation
	subresource string
	pod         *api.Pod
	dryRun      bool
	// hypothetical is true if the API server does not do what the request describes.
	hypothetical bool
	// mutations led to the current pod, in this order.
	mutations []mutation
}

var _ admission.DerivedAttributes = &request{}

// mutation is the result of one webhook or policy.
type mutation struct {
	mutator string
	result  runtime.Object
}

// newCreate returns a CREATE of the pod.
func newCreate(a admission.Attributes, pod *api.Pod) *request {
	return &request{Attributes: a, name: "as-create", description: "CREATE of the resulting pod", operation: admission.Create, pod: pod, dryRun: a.IsDryRun(), hypothetical: true}
}

// newUpdate returns an UPDATE of the pod, or of its subresource if that is not empty.
func newUpdate(a admission.Attributes, pod *api.Pod, subresource string) *request {
	r := &request{Attributes: a, name: "as-update", description: "UPDATE of pods", operation: admission.Update, subresource: subresource, pod: pod, dryRun: a.IsDryRun()}
	if subresource != "" {
		r.name = "as-" + subresource
		r.description = r.description + "/" + subresource
	}
	return r
}

func (r *request) GetOperation() admission.Operation { return r.operation }
func (r *request) GetSubresource() string            { return r.subresource }
func (r *request) GetObject() runtime.Object         { return r.pod }
func (r *request) IsDryRun() bool                    { return r.dryRun }
func (r *request) GetName() string                   { return r.pod.Name }

func (r *request) ForSideEffects() admission.Attributes {
	result := *r
	result.dryRun = r.dryRun || r.hypothetical
	return &result
}

func (r *request) RecordMutation(kind, name string, result runtime.Object) {
	if pod, ok := result.(*v1.Pod); ok && r.operation == admission.Create {
		mergeReinjected(pod, r.Attributes.GetOldObject().(*api.Pod))
	}
	r.mutations = append(r.mutations, mutation{mutator: fmt.Sprintf("%s %q", kind, name), result: result.DeepCopyObject()})
}

// mutatorOf describes the first webhook or policy after which hasChange is true.
func (r *request) mutatorOf(hasChange func(mutated *api.Pod) bool) string {
	for _, m := range r.mutations {
		if pod := (&api.Pod{}); legacyscheme.Scheme.Convert(m.result, pod, nil) == nil && hasChange(pod) {
			return m.mutator
		}
	}
	return "a mutating webhook or policy"
}

func (r *request) GetOldObject() runtime.Object {
	if r.operation == admission.Create {
		return nil
	}
	return r.Attributes.GetOldObject()
}

func (r *request) GetOperationOptions() runtime.Object {
	if r.operation != admission.Create {
		return r.Attributes.GetOperationOptions()
	}
	options := &metav1.CreateOptions{}
	if r.dryRun {
		options.DryRun = []string{metav1.DryRunAll}
	}
	options.SetGroupVersionKind(metav1.SchemeGroupVersion.WithKind("CreateOptions"))
	if update, ok := r.Attributes.GetOperationOptions().(*metav1.UpdateOptions); ok {
		options.FieldManager = update.FieldManager
		options.FieldValidation = update.FieldValidation
	}
	return options
}

func (r *request) AddAnnotation(key, value string) error {
	return r.AddAnnotationWithLevel(key, value, audit.LevelMetadata)
}

// AddAnnotationWithLevel prefixes the key, because an audit annotation cannot be overwritten.
func (r *request) AddAnnotationWithLevel(key, value string, level audit.Level) error {
	return r.Attributes.AddAnnotationWithLevel(r.name+"."+key, value, level)
}

func (r *request) GetReinvocationContext() admission.ReinvocationContext {
	return reinvocationContext{r.Attributes.GetReinvocationContext(), r.name + "."}
}

// reinvocationContext shares the decision to reinvoke with the actual request, but stores its own
// values.
type reinvocationContext struct {
	admission.ReinvocationContext
	prefix string
}

func (c reinvocationContext) Value(plugin string) any {
	return c.ReinvocationContext.Value(c.prefix + plugin)
}

func (c reinvocationContext) SetValue(plugin string, value any) {
	c.ReinvocationContext.SetValue(c.prefix+plugin, value)
}
