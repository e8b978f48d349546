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

package e2e

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/text/encoding/unicode"
	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/e2e/framework"
)

// helmHeader is what Helm prints for an empty template, and before the next one.
const helmHeader = "---\n# Source: chart/templates/empty.yaml\n---\n# Source: chart/templates/container.yaml\n"

// asPowerShell returns the text as a redirection in Windows PowerShell saves it.
func asPowerShell(text string) string {
	encoded, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(text, "\n", "\r\n"))
	if err != nil {
		panic(err)
	}
	return encoded
}

func (f *fixture) writeDefinition(content string) (path string) {
	f.T.Helper()
	path = filepath.Join(f.T.TempDir(), "container.yaml")
	f.Must(os.WriteFile(path, []byte(content), 0o600))
	return path
}

// TestFileIsReadAsByKubectlApply passes the same text to "add", and in a Pod to "kubectl apply".
func TestFileIsReadAsByKubectlApply(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	spec := framework.NewPod("main")
	spec.Spec.AutomountServiceAccountToken = new(false)
	pod := f.Start(spec)
	unchanged := func(text string) string { return text }
	for name, tc := range map[string]struct {
		fields string
		save   func(string) string
		// wantError is a part of the plugin's error if kubectl rejects the manifest.
		wantError string
	}{
		"Helm":         {fields: "securityContext: {runAsUser: 1000}", save: func(text string) string { return helmHeader + text }},
		"UTF-16":       {fields: "args: [café]", save: asPowerShell},
		"BOM and CRLF": {fields: "args:\n- |\n  a\n  b", save: func(text string) string { return "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n") }},
		"merge key":    {fields: "env:\n- &a {name: A, value: a}\n- {<<: *a, name: B}", save: unchanged},
		"null limit":   {fields: "resources: {limits: {cpu: null}}", save: unchanged},
		"version":      {fields: "env: [{name: A, value: 3.10}]", save: unchanged, wantError: "field env.value has a number instead of a string; quote the value"},
		"no":           {fields: "env: [{name: A, value: no}]", save: unchanged, wantError: "field env.value has a bool instead of a string; quote the value"},
		"mode":         {fields: "args: [0400]", save: unchanged, wantError: "field args has a number instead of a string; quote the value"},
		"wrong case":   {fields: "workingdir: /", save: unchanged, wantError: `unknown field "workingdir"`},
	} {
		t.Run(name, func(t *testing.T) {
			f := fixture{new(*f.Fixture)}
			f.T = t
			definition := "name: w\nimage: " + framework.Busybox + "\n" + tc.fields
			entry := "  - " + strings.ReplaceAll(definition, "\n", "\n    ") + "\n"
			manifest := "apiVersion: v1\nkind: Pod\nmetadata: {name: reference}\nspec:\n  automountServiceAccountToken: false\n  containers:\n" + entry
			const output = "-o=jsonpath={.spec.containers[-1]}"
			reference, err := f.Command("kubectl", "apply", "--dry-run=server", output, "-f", f.writeDefinition(tc.save(manifest))).Output()
			if (err != nil) != (tc.wantError != "") {
				t.Fatalf("kubectl apply: got %s and error %v", reference, err)
			}
			for _, text := range []string{definition + "\n", entry} {
				stdout, stderr, exitCode := f.plugin("", "add", pod.Name, "--dry-run=server", output, "-f", f.writeDefinition(tc.save(text)))
				if exitCode != min(len(tc.wantError), 1) || !strings.Contains(stderr, tc.wantError) {
					t.Errorf("%q: got exit code %d and error %q, want %q", text, exitCode, stderr, tc.wantError)
				} else if exitCode == 0 {
					var got, want v1.Container
					f.Must(json.Unmarshal(reference, &want))
					f.Must(json.Unmarshal([]byte(stdout), &got))
					if diff := cmp.Diff(want, got); diff != "" {
						t.Errorf("%q: unexpected container (-kubectl +plugin):\n%s", text, diff)
					}
				}
			}
		})
	}

	file := f.writeDefinition("image: " + framework.Busybox)
	f.expectPlugin(1, "specify only one file", "add", pod.Name, "w", "-f", file, "-f", file, "--dry-run=server")
	f.expectPlugin(1, "found 2 documents", "add", pod.Name, "w", "-f", f.writeDefinition(`{"image": "a"} {"image": "b"}`), "--dry-run=server")
}

func TestRunSplitsTheDefinitionFromTheInput(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	input := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(input)
	const definition = "securityContext: {runAsUser: 1000}\n"
	for name, head := range map[string]string{
		"Helm":       helmHeader + definition + "---\n",
		"CRLF":       strings.ReplaceAll(definition+"--- # input\n", "\n", "\r\n"),
		"PowerShell": asPowerShell(definition + "---\n"),
	} {
		stdout, stderr, exitCode := f.plugin(head+string(input), "run", pod.Name, imageFlag, "-i", "-f", "-", "--streams=exact",
			"--timeout="+framework.Timeout.String(), "--", "sh", "-c", "id -u; cat")
		if want := fmt.Sprintf("1000\n%s", input); exitCode != 0 || stdout != want {
			t.Errorf("%s: got exit code %d and %d bytes that begin with %.10q, want the user 1000 and the input:\n%s", name, exitCode, len(stdout), stdout, stderr)
		}
	}
}

func TestRunRejectsInputWithoutSeparator(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	stdout, stderr, exitCode := f.plugin("image: busybox\n"+strings.Repeat("data\n", 1<<20), "run", "pod", "-i", "-f", "-", "--", "cat")
	if exitCode != 125 || !strings.Contains(stderr, "exceeds 3 MiB") || !strings.Contains(stderr, `the line "---"`) {
		t.Errorf("got exit code %d:\n%s%s", exitCode, stdout, stderr)
	}
}

func TestVolumeSuppliesTheMountOfTheFile(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	spec := framework.NewPod("main")
	spec.Spec.AutomountServiceAccountToken = new(false)
	pod := f.Start(spec)
	f.createSecret("mine")
	file := f.writeDefinition("volumeMounts: [{name: credentials, mountPath: /etc/token, subPath: mine}, {name: cache, mountPath: /cache/}]")
	f.expectPlugin(0, "^mine", "run", pod.Name, imageFlag, "-f", file, "--volume=secret:mine:/etc/token", "--volume=emptydir:/cache",
		"--timeout="+framework.Timeout.String(), "--", "sh", "-c", "touch /cache/a && cat /etc/token")
	f.expectOriginalVolumes(pod)
}
