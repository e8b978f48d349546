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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/apis/audit"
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
	// pod shares its fields with the pod of the actual request.
	pod *api.Pod
}

// newCreate returns a dry-run CREATE of the pod with the given labels. The request omits the fields
// that the API server, the scheduler, the kubelet and pods/ephemeralcontainers set.
func newCreate(a admission.Attributes, pod *api.Pod, labels map[string]string) *request {
	created := &api.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Name:            pod.Name,
			GenerateName:    pod.GenerateName,
			Namespace:       pod.Namespace,
			Labels:          labels,
			Annotations:     pod.Annotations,
			OwnerReferences: pod.OwnerReferences,
			Finalizers:      pod.Finalizers,
		},
		Spec: pod.Spec,
	}
	created.Spec.NodeName, created.Spec.EphemeralContainers = "", nil
	return &request{Attributes: a, name: "as-create", description: "CREATE of the resulting pod", operation: admission.Create, pod: created}
}

// newUpdate returns an UPDATE of the pod, or of its subresource if that is not empty.
func newUpdate(a admission.Attributes, pod *api.Pod, subresource string) *request {
	r := &request{Attributes: a, name: "as-update", description: "UPDATE of pods", operation: admission.Update, subresource: subresource, pod: pod}
	if subresource != "" {
		r.name, r.description = "as-"+subresource, r.description+"/"+subresource
	}
	return r
}

func (r *request) GetOperation() admission.Operation { return r.operation }
func (r *request) GetSubresource() string            { return r.subresource }
func (r *request) GetObject() runtime.Object         { return r.pod }
func (r *request) IsDryRun() bool                    { return r.operation == admission.Create || r.Attributes.IsDryRun() }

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
	options := &metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}
	options.SetGroupVersionKind(metav1.SchemeGroupVersion.WithKind("CreateOptions"))
	if update, ok := r.Attributes.GetOperationOptions().(*metav1.UpdateOptions); ok {
		options.FieldManager, options.FieldValidation = update.FieldManager, update.FieldValidation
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
