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

// Package testing provides helpers for testing admission plugins that handle pod writes.
package testing

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authentication/user"
	api "k8s.io/kubernetes/pkg/apis/core"
)

// DynamicUpdate returns the admission attributes of a pods/dynamic update from oldPod to pod.
// userInfo may be nil if the plugin ignores the user.
func DynamicUpdate(pod, oldPod *api.Pod, userInfo user.Info) admission.Attributes {
	return admission.NewAttributesRecord(pod, oldPod, api.Kind("Pod").WithVersion("version"), pod.Namespace, pod.Name,
		api.Resource("pods").WithVersion("version"), api.PodSubresourceDynamic, admission.Update, &metav1.UpdateOptions{}, false, userInfo)
}

// ExpectError fails the test unless err contains want. If want is empty, err must be nil.
func ExpectError(t *testing.T, err error, want string) {
	t.Helper()
	switch {
	case want == "" && err != nil:
		t.Errorf("unexpected error: %v", err)
	case want != "" && (err == nil || !strings.Contains(err.Error(), want)):
		t.Errorf("want an error containing %q, got: %v", want, err)
	}
}
