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

package imagedigest

import (
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
)

func TestToPin(t *testing.T) {
	sum := "sha256:" + strings.Repeat("a", 64)
	for _, tc := range []struct {
		image, imageID string
		policy         v1.PullPolicy
		want           string
	}{
		{"nginx:1", "docker.io/library/nginx@" + sum, v1.PullAlways, sum},
		{"docker.io/nginx", "docker.io/library/nginx@" + sum, v1.PullAlways, sum},
		{"proxy:1", "quay.io/proxy@" + sum, v1.PullAlways, sum},
		{"proxy:1", "", v1.PullAlways, ""},
		{"host:5000/proxy", "host:5000/proxy@" + sum, v1.PullAlways, sum},
		{"proxy:1", "docker-pullable://proxy@" + sum, v1.PullAlways, sum},
		{"proxy:1", "proxy@" + sum, v1.PullIfNotPresent, ""},
		{"proxy:1", sum, v1.PullAlways, ""},
		{"proxy:1", "host/other-proxy@" + sum, v1.PullAlways, ""},
		{"proxy@sha256:" + strings.Repeat("b", 64), "proxy@" + sum, v1.PullAlways, ""},
	} {
		if got := ToPin(&v1.Container{Image: tc.image, ImagePullPolicy: tc.policy}, &v1.ContainerStatus{ImageID: tc.imageID}); got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}
