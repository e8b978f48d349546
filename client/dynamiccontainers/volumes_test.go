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
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
)

func TestOrphanedVolumes(t *testing.T) {
	pod := newPod("main", "removed")
	main := &pod.Spec.Containers[0]
	removed := &pod.Spec.Containers[1]
	own := Mount(removed, "/own", v1.VolumeSource{})
	shared := Mount(removed, "/shared", v1.VolumeSource{})
	variables := Mount(removed, "/variables", v1.VolumeSource{})
	unused := Mount(&v1.Container{}, "/unused", v1.VolumeSource{})
	removed.VolumeMounts = append(removed.VolumeMounts, v1.VolumeMount{Name: "declared"})
	main.VolumeMounts = []v1.VolumeMount{{Name: shared.Name}}
	main.Env = []v1.EnvVar{{ValueFrom: &v1.EnvVarSource{FileKeyRef: &v1.FileKeySelector{VolumeName: variables.Name}}}}
	pod.Spec.Volumes = []v1.Volume{own, shared, variables, unused, {Name: "declared"}}
	if got := OrphanedVolumes(pod, "removed"); !slices.Equal(got, []string{own.Name}) {
		t.Errorf("got %v, want only %s", got, own.Name)
	}
}
