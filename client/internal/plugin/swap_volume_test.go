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

func TestSwapVolumeSuppliesTheMountOfTheFile(t *testing.T) {
	o := &SwapOptions{Filename: "-", Volumes: []string{"secret:creds:/etc/token"}, Request: swap.Request{MaxConcurrency: 1}}
	o.In = strings.NewReader("{image: new, volumeMounts: [{name: credentials, mountPath: /etc/token, subPath: token}]}")
	if err := o.completeRequest([]string{"a", "b"}, nil); err != nil {
		t.Fatal(err)
	}
	var got corev1.Container
	o.Request.Define(&got)
	want := []corev1.VolumeMount{{Name: o.Request.Volumes[0].Name, MountPath: "/etc/token", SubPath: "token"}}
	if diff := cmp.Diff(want, got.VolumeMounts); diff != "" {
		t.Errorf("unexpected mounts (-want +got):\n%s", diff)
	}
}

func TestSwapVolumeReplacesTheMountAtTheSamePath(t *testing.T) {
	o := &SwapOptions{Volumes: []string{"emptydir:/h/"}, Request: swap.Request{MaxConcurrency: 1}}
	if err := o.completeRequest([]string{"a", "b"}, nil); err != nil {
		t.Fatal(err)
	}
	got := corev1.Container{VolumeMounts: []corev1.VolumeMount{{Name: "host", MountPath: "/h"}}}
	o.Request.Define(&got)
	if diff := cmp.Diff([]corev1.VolumeMount{{Name: o.Request.Volumes[0].Name, MountPath: "/h/"}}, got.VolumeMounts); diff != "" {
		t.Errorf("unexpected mounts (-want +got):\n%s", diff)
	}
}
