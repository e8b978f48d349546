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
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/utils/ptr"
)

func TestScriptReportsExit(t *testing.T) {
	const none = -1
	// The executor passes the process ID of the main shell as $0.
	const stopShell = `trap 'exit 0' TERM; sleep 60 & sleep 0.5; kill $0; wait`
	const fail = `printf 'a\003' >&2; exit 8`
	v1Counters := map[string]string{"memory/memory.oom_control": "oom_kill_disable 0\nunder_oom 0\noom_kill 0\n"}
	for name, tc := range map[string]struct {
		script, wantErrOut string
		// files replace those in /sys/fs/cgroup and /dev.
		files map[string]string
		want  int
	}{
		"success":                     {script: `printf 'a\003' >&2`, wantErrOut: "a\x03"},
		"success after a stop signal": {script: stopShell, want: none},
		"failure with cgroup v1":      {script: fail, wantErrOut: "a\x03", files: v1Counters, want: 8},
		"failure with cgroup v2":      {script: "exit 127", files: map[string]string{"memory.events": "oom 0\noom_kill 0\n"}, want: 127},
		"failure without a cgroup":    {script: "exit 1", want: none},
		"killed":                      {script: "kill -9 $$$$", files: v1Counters, want: none},
		"killed child":                {script: "exit 2", files: map[string]string{"memory.events": "oom 1\noom_kill 1\n"}, want: none},
		"termination message":         {script: "exit 1", files: map[string]string{"memory.events": "oom_kill 0\n", "termination-log": "why"}, want: none},
	} {
		dir := t.TempDir()
		for name, content := range tc.files {
			path := filepath.Join(dir, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		for _, shell := range shells {
			t.Run(name+"/"+shell, func(t *testing.T) {
				settings := Settings{ReportExit: true, GracePeriod: time.Minute}
				wrapped := append(holderCommand{"sh", "-c", `exec "$@" $$$$`, "sh"}, strings.Fields(shell)...)
				executor := wrapped.executor(t, &v1.Container{Command: []string{"sh", "-c", tc.script}}, settings)
				text := &executor.container.Command[2]
				*text = strings.NewReplacer("/sys/fs/cgroup", dir, "/dev/termination-log", dir+"/termination-log").Replace(*text)
				var out, errOut bytes.Buffer
				report, err := stream(t.Context(), executor, settings, remotecommand.StreamOptions{Stdout: &out, Stderr: &errOut})
				if got := ptr.Deref(report.ExitCode, none); got != tc.want || err != nil || errOut.String() != tc.wantErrOut {
					t.Errorf("got %v, stderr %q and error %v, want %v and %q", got, &errOut, err, tc.want, tc.wantErrOut)
				}
			})
		}
	}
}
