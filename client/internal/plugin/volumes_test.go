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
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/cli-runtime/pkg/genericiooptions"

	"dynamic-containers/client/dynamiccontainers"
)

func TestMountVolumes(t *testing.T) {
	for value, want := range map[string]string{
		"secret:creds:/mnt":            `{"secret":{"secretName":"creds"}}`,
		"configMap:settings:/mnt":      `{"configMap":{"name":"settings"}}`,
		"image:host:5000/tools:1:/mnt": `{"image":{"reference":"host:5000/tools:1"}}`,
		"emptydir:/mnt":                `{"emptyDir":{}}`,
		"memory:64Mi:/mnt":             `{"emptyDir":{"medium":"Memory","sizeLimit":"64Mi"}}`,
		"secret:/mnt":                  `"" is not a valid name of a secret`,
		"secret:creds:mnt":             "with an absolute PATH",
		"secret:creds:/mnt:ro":         "PATH must come last",
		"hostpath:/tmp:/mnt":           `volumes of type "hostpath" cannot be added`,
		"emptydir:1GB:/mnt":            "SIZE must be a positive quantity",
		"memory:-1:/mnt":               "SIZE must be a positive quantity",
		"image:Not Valid:/mnt":         "invalid reference format",
	} {
		var o updateOptions
		var container corev1.Container
		if err := o.mountVolumes(&container, []string{value}); err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got error %q, want %s", value, err, want)
			}
			continue
		}
		source, err := json.Marshal(o.newVolumes[0].VolumeSource)
		if mount := container.VolumeMounts[0]; err != nil || string(source) != want || mount.Name != o.newVolumes[0].Name || mount.MountPath != "/mnt" {
			t.Errorf("%s: got source %s and mount %v, want %s at /mnt", value, source, mount, want)
		}
	}
}

// podWithVolumes returns a pod in which "w" and an ephemeral container mount the Secret "login".
func podWithVolumes() *corev1.Pod {
	pod := newPod("main", "w")
	pod.Spec.Volumes = []corev1.Volume{
		{Name: "login", Secret: &corev1.SecretVolumeSource{SecretName: "creds"}},
		{Name: "unused", ConfigMap: &corev1.ConfigMapVolumeSource{Name: "settings"}},
		{Name: "left", EmptyDir: &corev1.EmptyDirVolumeSource{}},
		{Name: "host", HostPath: &corev1.HostPathVolumeSource{}},
	}
	mounts := []corev1.VolumeMount{{Name: "login", MountPath: "/login"}}
	pod.Spec.Containers[1].VolumeMounts = mounts
	pod.Spec.EphemeralContainers = []corev1.EphemeralContainer{{Name: "debug", VolumeMounts: mounts}}
	return pod
}

func TestPrintVolumes(t *testing.T) {
	var out strings.Builder
	statuses := []dynamiccontainers.VolumeStatus{{Name: "left", HostPhase: "HostMounted"}, {Name: "login", HostPhase: "HostMounted"}}
	if err := printVolumes(podWithVolumes(), statuses, &out); err != nil {
		t.Fatal(err)
	}
	want := `
VOLUME   PHASE         SOURCE               MOUNTS
left     HostMounted   emptydir             <none>
login    HostMounted   secret:creds         w:/login,debug:/login
unused   <none>        configmap:settings   <none>
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("unexpected table (-want +got):\n%s", diff)
	}
}

func TestRemoveWarnsAboutRetainedSecret(t *testing.T) {
	for name, tc := range map[string]struct {
		change      func(*corev1.PodSpec)
		wantWarning bool
	}{
		"only the ephemeral container is left": {func(*corev1.PodSpec) {}, true},
		"no ephemeral container":               {func(s *corev1.PodSpec) { s.EphemeralContainers = nil }, false},
		"a regular container is left":          {func(s *corev1.PodSpec) { s.Containers[0].VolumeMounts = s.Containers[1].VolumeMounts }, false},
		"the removed container had no mount":   {func(s *corev1.PodSpec) { s.Containers[1].VolumeMounts = nil }, false},
	} {
		t.Run(name, func(t *testing.T) {
			pod := podWithVolumes()
			tc.change(&pod.Spec)
			streams, _, _, errOut := genericiooptions.NewTestIOStreams()
			o := &RemoveOptions{updateOptions: newFakeNode(t, pod).options(streams), Names: []string{"w"}}
			if err := o.Run(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := strings.HasPrefix(errOut.String(), "warning: volume login (secret:creds) stays mounted"); got != tc.wantWarning {
				t.Errorf("got output %q, want a warning: %t", errOut, tc.wantWarning)
			}
		})
	}
}

func TestVolumeSuppliesTheMountOfTheFile(t *testing.T) {
	flags := containerFlags{Filename: "-", Volumes: []string{"configmap:settings:/etc/app", "emptydir:/tmp", "memory:/own"}, VolumeMounts: []string{"config:/pod"}}
	container, err := flags.container(strings.NewReader(`{image: i, volumeMounts: [
		{name: config, mountPath: /out, subPath: out}, {name: config, mountPath: /etc/app/, subPath: app, readOnly: true},
		{name: config, mountPath: /own}, {name: data, mountPath: /data}]}`), nil)
	if err != nil {
		t.Fatal(err)
	}
	var o updateOptions
	if err := o.mountVolumes(container, flags.Volumes); err != nil {
		t.Fatal(err)
	}
	want := []corev1.VolumeMount{
		{Name: o.newVolumes[0].Name, MountPath: "/out", SubPath: "out"},
		{Name: o.newVolumes[0].Name, MountPath: "/etc/app/", SubPath: "app", ReadOnly: true},
		{Name: o.newVolumes[2].Name, MountPath: "/own"},
		{Name: "data", MountPath: "/data"},
		{Name: "config", MountPath: "/pod"},
		{Name: o.newVolumes[1].Name, MountPath: "/tmp"},
	}
	if name := o.newVolumes[0].Name; !strings.HasPrefix(name, dynamiccontainers.ContainerVolumePrefix) || name == o.newVolumes[2].Name {
		t.Errorf("got the volumes %v, want new and distinct names", o.newVolumes)
	}
	if diff := cmp.Diff(want, container.VolumeMounts); diff != "" {
		t.Errorf("unexpected mounts (-want +got):\n%s", diff)
	}
	if err := o.mountVolumes(container, []string{"emptydir:/tmp", "memory:/tmp/"}); !matchesError(err, "another --volume has the same PATH") {
		t.Errorf("got error %v", err)
	}
}
