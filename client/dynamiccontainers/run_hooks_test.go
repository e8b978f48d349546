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
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

func TestOwnerOfSameHook(t *testing.T) {
	withHook := func(name, path string, scheme v1.URIScheme) v1.Container {
		get := &v1.HTTPGetAction{Path: path, Port: intstr.FromInt32(80), Scheme: scheme}
		return v1.Container{Name: name, Lifecycle: &v1.Lifecycle{PreStop: &v1.LifecycleHandler{HTTPGet: get}}}
	}
	pod := &v1.Pod{Spec: v1.PodSpec{
		InitContainers: []v1.Container{withHook("proxy", "/", v1.URISchemeHTTP)},
		Containers: []v1.Container{
			{Name: "plain"},
			withHook("app", "/drain", v1.URISchemeHTTP),
			withTemporaryMode(withHook("command", "/cancel", v1.URISchemeHTTP), temporaryAttached),
		},
	}}
	for name, tc := range map[string]struct {
		container v1.Container
		want      string
	}{
		"no hook":                   {v1.Container{Lifecycle: &v1.Lifecycle{}}, ""},
		"copy from the pod":         {withHook("", "/drain", v1.URISchemeHTTP), "app"},
		"copy from a manifest":      {withHook("", "/drain", ""), "app"},
		"copy from a sidecar":       {withHook("", "", ""), "proxy"},
		"hook of another command":   {withHook("", "/cancel", ""), ""},
		"hook of the command alone": {withHook("", "/own", ""), ""},
	} {
		if got := ownerOfSameHook(pod, &tc.container); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
