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
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/text/encoding/unicode"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

func toUTF16(order unicode.Endianness, text string) string {
	encoded, err := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(text)
	if err != nil {
		panic(err)
	}
	return encoded
}

// The UTF-16 code units of workingDir have the bytes of a line feed.
const plainDefinition = "image: i\nworkingDir: /上ਅĀਅ\nsecurityContext:\n  runAsUser: 1000\n"

var (
	plainContainer = &corev1.Container{Image: "i", WorkingDir: "/上ਅĀਅ", SecurityContext: &corev1.SecurityContext{RunAsUser: new(int64(1000))}}

	// definitionForms all define plainContainer.
	definitionForms = map[string]string{
		"plain":                 plainDefinition,
		"leading separator":     "---\n" + plainDefinition,
		"Helm":                  "---\n# Source: chart/templates/empty.yaml\n---\n# Source: chart/templates/a.yaml\n" + plainDefinition,
		"comment first":         "# Copyright\n\n--- # container\n" + plainDefinition,
		"end marker":            plainDefinition + "...\n",
		"indented":              "    image: i\n    workingDir: /上ਅĀਅ\n    securityContext: {runAsUser: 1000}\n",
		"entry of a manifest":   "    - image: i\n      workingDir: /上ਅĀਅ\n      securityContext: {runAsUser: 1000}\n",
		"flow entry":            "    - {image: i, workingDir: /上ਅĀਅ, securityContext: {runAsUser: 1000}}\n",
		"flow":                  "{image: i, workingDir: /上ਅĀਅ, securityContext: {runAsUser: 1000}}\n",
		"JSON":                  "{\n\t\"image\": \"i\",\n\t\"workingDir\": \"\\/上ਅĀਅ\",\n\t\"securityContext\": {\"runAsUser\": 1000.0}\n}\n",
		"JSON list":             `[{"image": "i", "workingDir": "/上ਅĀਅ", "securityContext": {"runAsUser": 1000}}]` + "\n",
		"merge key, overridden": "<<: {image: other, workingDir: /上ਅĀਅ}\nimage: i\nsecurityContext: {runAsUser: 1000}\n",
		"nulls":                 plainDefinition + "env:\nresources: null\n",
	}

	// definitionEncodings save a text as editors do.
	definitionEncodings = map[string]func(string) string{
		"UTF-8":          func(text string) string { return text },
		"UTF-8 with BOM": func(text string) string { return "\ufeff" + text },
		"CRLF":           func(text string) string { return strings.ReplaceAll(text, "\n", "\r\n") },
		"UTF-16LE":       func(text string) string { return toUTF16(unicode.LittleEndian, strings.ReplaceAll(text, "\n", "\r\n")) },
		"UTF-16BE":       func(text string) string { return toUTF16(unicode.BigEndian, text) },
	}
)

func expectContainer(t *testing.T, data string, want *corev1.Container) {
	t.Helper()
	got, err := parseContainer([]byte(data))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("unexpected container (-want +got):\n%s", diff)
	}
}

func TestDefinitionForms(t *testing.T) {
	for form, text := range definitionForms {
		for encoding, encode := range definitionEncodings {
			t.Run(form+"/"+encoding, func(t *testing.T) {
				expectContainer(t, encode(text), plainContainer)
				expectContainer(t, encode(strings.TrimSuffix(text, "\n")), plainContainer)
				expectContainer(t, encode(text+"---\n# The end.\n"), plainContainer)
			})
		}
	}
}

func TestDefinitionValues(t *testing.T) {
	long := strings.Repeat("x", 4096-len("workingDir: "))
	for name, tc := range map[string]struct {
		text string
		want corev1.Container
	}{
		"null limit": {"resources: {limits: {cpu: null, memory: 1Gi}}", corev1.Container{
			Resources: corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1Gi")}},
		}},
		"quoted":                      {`args: ["3.10", 'no', "0400"]`, corev1.Container{Args: []string{"3.10", "no", "0400"}}},
		"separator in a block":        {"args:\n- |\n  a\n  ---\n  b\n", corev1.Container{Args: []string{"a\n---\nb\n"}}},
		"surrogate pair":              {`{"args": ["\ud83d\ude00"]}`, corev1.Container{Args: []string{"😀"}}},
		"replacement character":       {"args: [\ufffd]", corev1.Container{Args: []string{"\ufffd"}}},
		"Windows-1252 comment":        {"# caf\xe9\nimage: i", corev1.Container{Image: "i"}},
		"last line fills the decoder": {"image: i\nworkingDir: " + long, corev1.Container{Image: "i", WorkingDir: long}},
	} {
		t.Run(name, func(t *testing.T) { expectContainer(t, tc.text, &tc.want) })
	}
}

func TestInvalidDefinitions(t *testing.T) {
	for text, want := range map[string]string{
		"env: [{name: A, value: 3.10}]":                        "field env.value has a number instead of a string; quote the value",
		"env: [{name: A, value: no}]":                          "field env.value has a bool instead of a string; quote the value",
		"args: [chmod, 0400]":                                  "field args has a number instead of a string; quote the value",
		`ports: [{containerPort: "80"}]`:                       "field ports.containerPort must have the type int32, not string",
		"command: ls":                                          "field command must have the type array, not string",
		"env: [{name: A, value: a}, {name: B, value: 1}]":      "quote the value of B",
		"readinessProbe: {exec: {command: [1]}}":               "field readinessProbe.exec.command has a number",
		"securityContext: root":                                "field securityContext must have the type object, not string",
		"securityContext: {runAsUser: 1}\nsecurityContext: {}": `line 2: mapping key "securityContext" already defined at line 1`,
		"---\n---\n- env: [{name: A, name: B}]":                `mapping key "name" already defined`,
		`{"args": ["\ud83d\ude00"], "args": []}`:               `duplicate field "args"`,
		"resources: {limits: {memory: 1GB}}":                   "a quantity in resources",
		"securityContext: {runasuser: 1}":                      `unknown field "securityContext.runasuser"`,
		"args: [caf\xe9]":                                      "save the file as UTF-8",
		"# Nothing.\n---\n":                                    "found 0 documents",
		"image: a\n---\nimage: b":                              "found 2 documents",
		`{"image": "a"}{"image": "b"}`:                         "found 2 documents",
		"{image: a}\n{image: b}":                               "more text after the first value",
		"# JSON\n{\"image\": \"a\"}\n{\"image\": \"b\"}":       "more text after the first value",
		"image: a\n...\nimage: b":                              "more text after the first value",
		"  image: a\nsecurityContext: {runAsUser: 1000}\n":     "more text after the first value",
		"- image: a\n- image: b":                               "found a list with 2 entries",
		"[]":                                                   "found a list with 0 entries",
		"busybox":                                              "found a plain value",
		"apiVersion: v1\nkind: Pod":                            "found a Pod manifest",
	} {
		if got, err := parseContainer([]byte(text)); !matchesError(err, want) {
			t.Errorf("%q: got %v and error %v, want the error %q", text, got, err, want)
		}
	}
}

func TestDefinitionErrorBeginsWithItsCause(t *testing.T) {
	_, err := (&containerFlags{Filename: "-"}).container(strings.NewReader("imagee: i"), nil)
	if want := `invalid --filename -: unknown field "imagee"`; err == nil || err.Error() != want {
		t.Errorf("got error %v, want %s", err, want)
	}
}

func TestDefinitionBeforeInput(t *testing.T) {
	input := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(input)
	copy(input, "\x00\n---\n")
	expectSplit := func(t *testing.T, head string, input []byte) {
		t.Helper()
		stdin := bytes.NewReader(append([]byte(head), input...))
		definition, err := firstDocument(stdin)
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(definition)
		if err != nil {
			t.Fatal(err)
		}
		expectContainer(t, string(data), plainContainer)
		if stdin.Len() != len(input) {
			t.Errorf("%d bytes are left for the command, want %d", stdin.Len(), len(input))
		}
	}
	for form, text := range definitionForms {
		for encoding, encode := range definitionEncodings {
			t.Run(form+"/"+encoding, func(t *testing.T) {
				for _, separator := range []string{"---\n", "--- \t\n", "--- # input\n"} {
					expectSplit(t, encode(text+separator), input)
					// This is the output of "cat FILE; echo ---".
					expectSplit(t, encode(text)+separator, input)
				}
				expectSplit(t, encode(text+"---"), nil)
			})
		}
	}
	for _, text := range []string{"", plainDefinition, "---\n# Nothing.\n---\n", plainDefinition + "----\n"} {
		if _, err := firstDocument(strings.NewReader(text)); !matchesError(err, `then the line "---"`) {
			t.Errorf("%q: got error %v", text, err)
		}
	}
}

func TestDefinitionSizeLimit(t *testing.T) {
	padded := func(size int) string {
		return plainDefinition + "#" + strings.Repeat("x", size-len(plainDefinition)-2) + "\n"
	}
	file := filepath.Join(t.TempDir(), "container.yaml")
	for size, wantErr := range map[int]string{3 << 20: "", 3<<20 + 1: "exceeds 3 MiB"} {
		if err := os.WriteFile(file, []byte(padded(size)), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{file, "-"} {
			if _, err := (&containerFlags{Filename: name}).container(strings.NewReader(padded(size)), nil); !matchesError(err, wantErr) {
				t.Errorf("%d bytes from %s: got error %v, want %q", size, name, err, wantErr)
			}
		}
	}

	// The command's input does not count.
	if _, err := firstDocument(strings.NewReader(padded(3<<20-len("---\n")) + "---\n" + padded(4<<20))); err != nil {
		t.Error(err)
	}
	for _, unit := range []string{"\x00", "a: b\n", "---\n"} {
		stdin := strings.NewReader(strings.Repeat(unit, 4<<20/len(unit)))
		_, err := firstDocument(stdin)
		if !matchesError(err, "exceeds 3 MiB") || !matchesError(err, `then the line "---"`) || stdin.Len() == 0 {
			t.Errorf("%q: got error %v, with %d bytes unread", unit, err, stdin.Len())
		}
	}
}
