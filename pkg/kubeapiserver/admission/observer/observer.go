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

// Package observer tells the storage of a resource when a request is in admission. The storage
// cannot otherwise distinguish mutating admission from the application of a patch.
package observer

import (
	"context"

	"k8s.io/apiserver/pkg/admission"
)

// Func is called when mutating or validating admission begins. Its result is called at the end.
type Func func() (end func())

type contextKey struct{}

// NewContext returns a context whose admission is reported to observe.
func NewContext(ctx context.Context, observe Func) context.Context {
	return context.WithValue(ctx, contextKey{}, observe)
}

// Wrap returns an admission chain that reports to the Func in each request's context, if any.
func Wrap(chain admission.Interface) admission.Interface {
	return observedChain{chain}
}

type observedChain struct {
	admission.Interface
}

// Admit implements admission.MutationInterface.
func (c observedChain) Admit(ctx context.Context, a admission.Attributes, o admission.ObjectInterfaces) error {
	mutator, ok := c.Interface.(admission.MutationInterface)
	if !ok {
		return nil
	}
	defer begin(ctx)()
	return mutator.Admit(ctx, a, o)
}

// Validate implements admission.ValidationInterface.
func (c observedChain) Validate(ctx context.Context, a admission.Attributes, o admission.ObjectInterfaces) error {
	validator, ok := c.Interface.(admission.ValidationInterface)
	if !ok {
		return nil
	}
	defer begin(ctx)()
	return validator.Validate(ctx, a, o)
}

func begin(ctx context.Context) (end func()) {
	if observe, ok := ctx.Value(contextKey{}).(Func); ok {
		return observe()
	}
	return func() {}
}
