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

package pod

import (
	"context"

	api "k8s.io/kubernetes/pkg/apis/core"
)

// AdmissionState is what the admission plugins of one update of pods/dynamic share. Mutating and
// validating admission receive different attributes, and have only the context in common.
type AdmissionState struct {
	// Reorder puts the containers in the order in which the API server will store them. It is nil if
	// the API server keeps the order of the request.
	Reorder func(pod, oldPod *api.Pod)
	// Value passes from mutating to validating admission.
	Value any
}

type admissionStateKey struct{}

// WithAdmissionState returns a context that has the state.
func WithAdmissionState(ctx context.Context, state *AdmissionState) context.Context {
	return context.WithValue(ctx, admissionStateKey{}, state)
}

// AdmissionStateFrom returns the state, or nil if the context has none.
func AdmissionStateFrom(ctx context.Context) *AdmissionState {
	state, _ := ctx.Value(admissionStateKey{}).(*AdmissionState)
	return state
}
