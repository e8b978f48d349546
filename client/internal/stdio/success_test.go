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

package stdio

import (
	"bytes"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/remotecommand"
)

func TestDetectSuccess(t *testing.T) {
	// The executor passes the process ID of the main shell as $0.
	const stopShell = `trap 'exit 0' TERM; sleep 60 & sleep 0.5; kill $0; wait`
	for name, tc := range map[string]struct {
		script, wantErrOut string
		want               bool
	}{
		"success":                     {script: `printf 'a\003' >&2`, wantErrOut: "a\x03", want: true},
		"failure":                     {script: `printf 'a\003' >&2; exit 1`, wantErrOut: "a\x03"},
		"success after a stop signal": {script: stopShell},
	} {
		for _, shell := range shells {
			t.Run(name+"/"+shell, func(t *testing.T) {
				held, err := Hold(&v1.Container{Command: []string{"sh", "-c", tc.script}}, time.Minute)
				if err != nil {
					t.Fatal(err)
				}
				var out, errOut bytes.Buffer
				detector := DetectSuccess(held, &errOut)
				executor := localExecutor{container: held, shell: append([]string{"sh", "-c", `exec "$@" $$$$`, "sh"}, strings.Fields(shell)...)}
				if err := stream(t.Context(), executor, remotecommand.StreamOptions{Stdout: &out, Stderr: detector}); err != nil {
					t.Fatal(err)
				}
				if got, err := detector.Finish(); got != tc.want || err != nil || errOut.String() != tc.wantErrOut {
					t.Errorf("got %v, stderr %q and error %v, want %v and %q", got, &errOut, err, tc.want, tc.wantErrOut)
				}
			})
		}
	}
}
