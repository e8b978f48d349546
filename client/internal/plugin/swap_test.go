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

package plugin

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	corev1 "k8s.io/api/core/v1"

	"dynamic-containers/client/internal/swap"
)

func TestSwapRequest(t *testing.T) {
	old := corev1.Container{Image: "old", VolumeMounts: []corev1.VolumeMount{{Name: "a", MountPath: "/a"}, {Name: "b", MountPath: "/b"}}}
	for name, tc := range map[string]struct {
		names, command string
		flags          containerFlags
		inPlace        bool
		overlap        bool
		wantMethod     swap.Method
		want           *corev1.Container
		wantError      string
	}{
		"one name":           {names: "a", flags: containerFlags{Image: "new"}, wantMethod: swap.Restart, want: &corev1.Container{Image: "new", VolumeMounts: old.VolumeMounts}},
		"one name, no image": {names: "a", wantError: "specify --image"},
		"one name, variable": {names: "a", flags: containerFlags{Image: "new", Env: []string{"A=B"}}, wantError: "add a new name and --in-place"},
		"one name, command":  {names: "a", command: "true", flags: containerFlags{Image: "new"}, wantError: "add a new name and --in-place"},
		"image as a name":    {names: "a proxy:2", wantError: "--image"},
		"one name, in place": {names: "a", inPlace: true, flags: containerFlags{Image: "new"}, wantError: "omit --in-place"},
		"equal names":        {names: "a a", wantError: "omit the new name"},
		"only a new name":    {names: "a b", wantMethod: swap.Overlap},
		"overlap":            {names: "a b", overlap: true, wantMethod: swap.Overlap},
		"overlap, in place":  {names: "a b", overlap: true, inPlace: true, wantError: "without --in-place"},
		"overlap, one name":  {names: "a", overlap: true, flags: containerFlags{Image: "new"}, wantError: "the new container name"},
		"invalid flag":       {names: "a b", flags: containerFlags{VolumeMounts: []string{"c"}}, wantError: "invalid --volume-mount"},
		"mount at a used path": {
			names: "a b", command: "sleep 1", inPlace: true, flags: containerFlags{VolumeMounts: []string{"c:/a"}}, wantMethod: swap.Replace,
			want: &corev1.Container{Image: "old", Command: []string{"sleep", "1"}, VolumeMounts: []corev1.VolumeMount{old.VolumeMounts[1], {Name: "c", MountPath: "/a"}}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := &SwapOptions{containerFlags: tc.flags, InPlace: tc.inPlace, Request: swap.Request{MaxConcurrency: 1, AllowSharedStorage: tc.overlap}}
			err := o.completeRequest(strings.Fields(tc.names), strings.Fields(tc.command))
			if !matchesError(err, tc.wantError) {
				t.Fatalf("got error %v, want %q", err, tc.wantError)
			} else if err != nil {
				return
			}
			var got *corev1.Container
			if define := o.Request.Define; define != nil {
				got = old.DeepCopy()
				define(got)
				define(got)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" || o.Request.Method != tc.wantMethod {
				t.Errorf("got the method %s and the container (-want +got):\n%s", o.Request.Method, diff)
			}
		})
	}
}
