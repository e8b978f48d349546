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

package dynamiccontainers

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

func TestOnlySomeForbiddenErrorsAreTransient(t *testing.T) {
	for message, want := range map[string]bool{
		`User "u" cannot patch resource "pods/dynamic" in API group "" in the namespace "ns"`: true,
		"not yet ready to handle request": true,
		"exceeded quota: q":               false,
		"the image cannot be used":        false,
	} {
		if got := isTransientRejection(apierrors.NewForbidden(corev1.Resource("pods"), "p", errors.New(message))); got != want {
			t.Errorf("%s: got %v, want %v", message, got, want)
		}
	}
}
