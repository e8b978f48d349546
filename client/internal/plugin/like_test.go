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
	"testing"

	"github.com/google/go-cmp/cmp"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

func containerFromYAML(t *testing.T, text string) *corev1.Container {
	t.Helper()
	c := &corev1.Container{}
	if err := yaml.UnmarshalStrict([]byte(text), c); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestInherit(t *testing.T) {
	const shared = `workingDir: /app, securityContext: {runAsUser: 7}, envFrom: [{secretRef: {name: db}}]`
	pod := newPod()
	pod.Spec.InitContainers = []corev1.Container{{Name: "sidecar", Image: "sidecar:1"}}
	pod.Spec.Containers = []corev1.Container{*containerFromYAML(t, `{name: app, image: "app:1", imagePullPolicy: Never, `+shared+`,
  env: [{name: A, value: a}, {name: DYNAMIC_CONTAINER_TEMPORARY, value: logged}, {name: B, value: $(A)}],
  volumeMounts: [{name: data, mountPath: /data}],
  command: [serve], args: [now], ports: [{containerPort: 80}], resources: {limits: {cpu: 1}}, restartPolicy: Always,
  readinessProbe: {exec: {command: [ok]}}, lifecycle: {preStop: {exec: {command: [drain]}}}}`)}
	original := pod.DeepCopy()
	for name, tc := range map[string]struct {
		flags         containerFlags
		command       []string
		want, wantErr string
	}{
		"command": {flags: containerFlags{Like: "app"}, command: []string{"migrate"}, want: `{image: "app:1", imagePullPolicy: Never, command: [migrate], ` + shared + `,
  env: [{name: A, value: a}, {name: B, value: $(A)}], volumeMounts: [{name: data, mountPath: /data}]}`},
		"overrides": {flags: containerFlags{Like: "app", Image: "tool:1", Env: []string{"C=c", "A=new"}, VolumeMounts: []string{"other:/data/:ro"}}, want: `{image: "tool:1", ` + shared + `,
  env: [{name: A, value: new}, {name: B, value: $(A)}, {name: C, value: c}], volumeMounts: [{name: other, mountPath: /data/, readOnly: true}]}`},
		"removed variables": {flags: containerFlags{Like: "app", Image: "tool:1", Env: []string{"A-"}}, want: `{image: "tool:1", ` + shared + `,
  env: [{name: B, value: $(A)}], volumeMounts: [{name: data, mountPath: /data}]}`},
		"arguments for a sidecar's image": {flags: containerFlags{Like: "sidecar", KeepEntrypoint: true}, command: []string{"-v"}, want: `{image: "sidecar:1", args: [-v]}`},
		"no command":                      {flags: containerFlags{Like: "app"}, wantErr: "put a command after --"},
		"same image, and no command":      {flags: containerFlags{Like: "app", Image: "app:1"}, wantErr: "use another --image"},
		"unknown container":               {flags: containerFlags{Like: "ap"}, wantErr: "valid names: app, sidecar"},
	} {
		t.Run(name, func(t *testing.T) {
			own, err := tc.flags.container(nil, tc.command)
			if err != nil {
				t.Fatal(err)
			}
			got, err := tc.flags.inherit(own, pod)
			if !matchesError(err, tc.wantErr) {
				t.Fatalf("got error %v, want %q", err, tc.wantErr)
			}
			if diff := cmp.Diff(containerFromYAML(t, tc.want), got); err == nil && diff != "" {
				t.Errorf("unexpected container (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(original, pod); diff != "" {
				t.Errorf("the pod was modified:\n%s", diff)
			}
		})
	}
}

func TestFileOverridesSingleFieldsOfTheSecurityContext(t *testing.T) {
	pod := newPod()
	pod.Spec.Containers = []corev1.Container{*containerFromYAML(t, `{name: app, securityContext: {runAsUser: 7, runAsNonRoot: true}}`)}
	got, err := (&containerFlags{Like: "app"}).inherit(containerFromYAML(t, `{image: i, securityContext: {runAsUser: 8}}`), pod)
	if diff := cmp.Diff(containerFromYAML(t, `{image: i, securityContext: {runAsUser: 8, runAsNonRoot: true}}`), got); diff != "" {
		t.Errorf("got error %v, and an unexpected container (-want +got):\n%s", err, diff)
	}
}
