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

package storage

import (
	"strings"
	"testing"

	api "k8s.io/kubernetes/pkg/apis/core"
)

func TestKeepFirstContainer(t *testing.T) {
	podWith := func(containers string) *api.Pod {
		pod := &api.Pod{}
		for _, name := range strings.Fields(containers) {
			pod.Spec.Containers = append(pod.Spec.Containers, api.Container{Name: name})
		}
		return pod
	}
	for name, tc := range map[string]struct{ old, patched, want string }{
		"nothing is added":                          {old: "a b", patched: "a b", want: "a b"},
		"containers are added before the first one": {old: "a b", patched: "x y a b", want: "a b x y"},
		"containers are added elsewhere":            {old: "a b", patched: "a x b y", want: "a x b y"},
		"a container replaces the first one":        {old: "a b", patched: "x b", want: "x b"},
		"another container becomes the first one":   {old: "a b", patched: "x b a", want: "x b a"},
		"all containers are replaced by other ones": {old: "a b", patched: "x y", want: "x y"},
		"all containers are removed":                {old: "a b"},
	} {
		t.Run(name, func(t *testing.T) {
			pod := podWith(tc.patched)
			keepFirstContainer(pod, podWith(tc.old))
			var got []string
			for _, container := range pod.Spec.Containers {
				got = append(got, container.Name)
			}
			if got := strings.Join(got, " "); got != tc.want {
				t.Errorf("want containers %q, got %q", tc.want, got)
			}
		})
	}
}
