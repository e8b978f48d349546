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

package admission

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/plugin/namespace/lifecycle"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/endpoints/handlers/responsewriters"
)

// TestErrorTextThatClientsMatch pins the text of two Forbidden errors. They have no reason or cause
// of their own, so the client library and kubectl dynamic recognize them by their text.
func TestErrorTextThatClientsMatch(t *testing.T) {
	request := authorizer.AttributesRecord{User: &user.DefaultInfo{Name: "u"}, Verb: "patch", ResourceRequest: true, Resource: "pods", Subresource: "dynamic"}
	require.ErrorContains(t, responsewriters.ForbiddenStatusError(request, ""), `User "u" cannot patch resource "pods/dynamic"`)

	// The plugin waits for ten seconds before it gives up.
	synctest.Test(t, func(t *testing.T) {
		plugin, err := lifecycle.NewLifecycle(nil)
		require.NoError(t, err)
		plugin.SetReadyFunc(func() bool { return false })
		create := admission.NewAttributesRecord(nil, nil, schema.GroupVersionKind{}, "ns", "pod", schema.GroupVersionResource{Resource: "pods"}, "", admission.Create, nil, false, nil)
		require.ErrorContains(t, plugin.Admit(t.Context(), create, nil), "not yet ready to handle request")
	})
}
