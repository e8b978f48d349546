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
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

func TestContainerFlags(t *testing.T) {
	file := filepath.Join(t.TempDir(), "container.yaml")
	if err := os.WriteFile(file, []byte("image: file\ncommand: [a]\nargs: [b]\nenv:\n- {name: A, value: file}\n- {name: B, value: file}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cpu := corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("100m")}
	for name, tc := range map[string]struct {
		flags     []string
		command   []string
		stdin     string
		want      corev1.Container
		wantError string // A substring of the error message.
	}{
		"image only": {flags: []string{"--image=i"}, want: corev1.Container{Image: "i"}},
		"all flags": {
			flags:   []string{"--image=i", "--env=A=1,2", "--env=B=", "--port=80,81", "--requests=cpu=100m", "--limits=cpu=100m", "--volume-mount=v:/v", "--volume-mount=w:/w:ro"},
			command: []string{"sh", "-c", "x"},
			want: corev1.Container{
				Image: "i", Command: []string{"sh", "-c", "x"}, Env: []corev1.EnvVar{{Name: "A", Value: "1,2"}, {Name: "B"}},
				Ports:        []corev1.ContainerPort{{ContainerPort: 80}, {ContainerPort: 81}},
				Resources:    corev1.ResourceRequirements{Requests: cpu, Limits: cpu},
				VolumeMounts: []corev1.VolumeMount{{Name: "v", MountPath: "/v"}, {Name: "w", MountPath: "/w", ReadOnly: true}},
			},
		},
		"file": {
			flags: []string{"-f", file},
			want:  corev1.Container{Image: "file", Command: []string{"a"}, Args: []string{"b"}, Env: []corev1.EnvVar{{Name: "A", Value: "file"}, {Name: "B", Value: "file"}}},
		},
		"flags override the file": {
			flags: []string{"-f", file, "--image=i", "--env=A=1", "--env=B-"}, command: []string{"c"},
			want: corev1.Container{Image: "i", Command: []string{"c"}, Env: []corev1.EnvVar{{Name: "A", Value: "1"}}},
		},
		"arguments of the ENTRYPOINT": {
			flags: []string{"--image=i", "--command=false"}, command: []string{"-v", "$(A)"},
			want: corev1.Container{Image: "i", Args: []string{"-v", "$$(A)"}},
		},
		"arguments of the file's command": {
			flags: []string{"-f", "-", "--command=false"}, stdin: "{image: i, command: [a], args: [b]}", command: []string{"c"},
			want: corev1.Container{Image: "i", Command: []string{"a"}, Args: []string{"c"}},
		},
		"explicit --command":   {flags: []string{"--image=i", "--command"}, command: []string{"c"}, want: corev1.Container{Image: "i", Command: []string{"c"}}},
		"command in --command": {flags: []string{"--image=i", "--command=ls"}, wantError: "put the command after --"},
		"override keeps its place": {
			flags: []string{"-f", file, "--env=C=1", "--env=A=1"}, command: []string{"c"},
			want: corev1.Container{Image: "file", Command: []string{"c"}, Env: []corev1.EnvVar{{Name: "A", Value: "1"}, {Name: "B", Value: "file"}, {Name: "C", Value: "1"}}},
		},
		"references are escaped": {
			flags: []string{"--image=i", "--env=A=$$"}, command: []string{"$(A)", "$B"},
			want: corev1.Container{Image: "i", Command: []string{"$$(A)", "$B"}, Env: []corev1.EnvVar{{Name: "A", Value: "$$$$"}}},
		},
		"removal of a variable of the image":        {flags: []string{"--image=i", "--env=PATH-"}, wantError: "use --env=PATH="},
		"removal of a variable that the file lacks": {flags: []string{"-f", file, "--env=C-"}, wantError: "use --env=C="},
		"value that ends with a dash":               {flags: []string{"--image=i", "--env=A=-"}, want: corev1.Container{Image: "i", Env: []corev1.EnvVar{{Name: "A", Value: "-"}}}},
		"argument is not UTF-8":                     {flags: []string{"--image=i"}, command: []string{"\xff"}, wantError: "only UTF-8"},
		"standard input":                            {flags: []string{"-f", "-"}, stdin: `{"image": "stdin"}`, want: corev1.Container{Image: "stdin"}},
		"no image":                                  {wantError: "--image is required"},
		"invalid image":                             {flags: []string{"--image=:"}, wantError: `invalid image name ":"`},
		"unknown field":                             {flags: []string{"-f", "-"}, stdin: `{"img": "stdin"}`, wantError: `unknown field "img"`},
		"pod manifest":                              {flags: []string{"-f", "-"}, stdin: "apiVersion: v1\nkind: Pod", wantError: "found a Pod manifest"},
		"list":                                      {flags: []string{"-f", "-"}, stdin: "- image: a", want: corev1.Container{Image: "a"}},
		"two files":                                 {flags: []string{"-f", file, "-f", "-"}, wantError: "specify only one file"},
		"empty file name":                           {flags: []string{"-f", "", "--image=i"}, wantError: "specify a file"},
		"two flags for one path":                    {flags: []string{"--image=i", "--volume-mount=v:/v", "--volume=emptydir:/v"}, wantError: "--volume has the same PATH"},
		"two documents":                             {flags: []string{"-f", "-"}, stdin: "image: a\n---\nimage: b", wantError: "found 2 documents"},
		"document separators":                       {flags: []string{"-f", "-"}, stdin: "---\nimage: a\n---\n", want: corev1.Container{Image: "a"}},
		"variable without a value":                  {flags: []string{"--image=i", "--env=A"}, wantError: "expected KEY=VALUE"},
		"invalid volume mount":                      {flags: []string{"--image=i", "--volume-mount=v"}, wantError: `invalid --volume-mount "v": expected VOLUME:PATH`},
		"invalid quantity":                          {flags: []string{"--image=i", "--limits=memory=much"}, wantError: "invalid --limits memory=much"},
		"invalid environment variable name":         {flags: []string{"--image=i", "--env=="}, wantError: `"" is not a valid key name`},
	} {
		t.Run(name, func(t *testing.T) {
			flags := containerFlags{}
			cmd := &cobra.Command{}
			flags.addFlags(cmd)
			flags.addCommandFlag(cmd)
			var got *corev1.Container
			err := cmd.ParseFlags(tc.flags)
			if err == nil {
				got, err = flags.container(strings.NewReader(tc.stdin), tc.command)
			}
			if tc.wantError != "" {
				if err == nil || !strings.Contains(err.Error(), tc.wantError) {
					t.Errorf("got error %v, want %q", err, tc.wantError)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(&tc.want, got); diff != "" {
				t.Errorf("unexpected container (-want +got):\n%s", diff)
			}
		})
	}
}
