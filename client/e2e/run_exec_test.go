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
	"fmt"
	"regexp"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/e2e/framework"
)

// execCase is a command for both "kubectl exec" and "kubectl dynamic run".
type execCase struct {
	command []string
	stdin   string
	// effect is a script that prints what the command has left behind. Both get $D, a new directory in
	// a volume.
	effect string
	// inExec and inRun are regular expressions for the observations of a difference that
	// docs/reference/kubectl-dynamic.md lists. Without them, the observations must be equal.
	inExec, inRun string
	// inScript replaces inRun on a node without kubelet-hold. Without inExec, only the script
	// differs.
	inScript string
}

var execCases = map[string]execCase{
	"streams":          {command: script(`printf 'a\r\n\0b'; printf c >&2; exit 3`)},
	"input":            {command: []string{"od", "-c"}, stdin: "a\x00\r\nb"},
	"no input":         {command: script("cat; echo $?")},
	"arguments":        {command: []string{"printf", "[%s]", "", "a b", "$$", "$(HOME)", "*"}},
	"files":            {command: script("echo a >$D/file; mkdir $D/dir"), effect: "cd $D; stat -c '%n %a %u %s' file; stat -c '%n %a' dir"},
	"identity":         {command: script("id; umask; pwd; hostname; grep '^Cap\\|^NoNewPrivs\\|^Seccomp:' /proc/self/status")},
	"resource limits":  {command: []string{"cat", "/proc/self/limits"}},
	"own arguments":    {command: []string{"cat", "/proc/self/cmdline"}},
	"open descriptors": {command: []string{"ls", "/proc/self/fd"}},
	"no terminal":      {command: script("for fd in 0 1 2; do [ -t $fd ] && echo $fd; done; true")},
	"signal masks":     {command: []string{"grep", "^Sig[IB]", "/proc/self/status"}},
	"no children":      {command: script(`read -r children </proc/$$/task/$$/children; echo "[$children]"`)},
	"killed":           {command: script("echo a; kill -KILL $$")},
	"handles a signal": {command: script("trap 'echo handled; exit 3' TERM; kill $$; echo b")},
	"broken pipe":      {command: script("yes | head -n 1")},
	"kind of stdin":    {command: script("readlink /proc/self/fd/0 | cut -d: -f1")},
	"environment":      {command: script("env | grep -v ^DYNAMIC_CONTAINER_ | sort")},
	// The shell prints "Terminated" only if the child exits during the wait.
	"kills by name": {command: script("/bin/tail -f /dev/null & sleep 1; killall tail || exit; wait $! 2>/dev/null; echo $?")},

	"root file system": {command: script("echo a >/tmp/left"), effect: "ls /tmp", inExec: `effect="left`, inRun: `effect=""`},
	"background process": {
		command: script("(sleep 2; echo a >$D/file) >/dev/null 2>&1 &"), effect: "sleep 5; ls $D",
		inExec: `effect="file`, inRun: `effect=""`,
	},
	// In the pod's own container, the other process is sleep.
	"process list": {
		command: []string{"ps", "-o", "comm"},
		inExec:  `"COMMAND.nsh.nsleep.nps.n"`, inRun: `"COMMAND.nkubelet-hold.nps.n"`, inScript: `"COMMAND.nsh.nsh.nps.n"`,
	},
	"search for its own arguments": {
		command: script("grep -l 'needl[e]' /proc/[0-9]*/cmdline >$D/list; : needle"), effect: "wc -l <$D/list", inScript: `effect="3.n"`,
	},
	"parent":                      {command: script("echo $PPID"), inExec: `stdout="0`, inRun: `stdout="[1-9]`},
	"process group leader":        {command: script("kill -0 -$$ 2>/dev/null"), inScript: "exit=1"},
	"signal to its process group": {command: script("trap 'echo handled' TERM; kill 0; sleep 2"), inScript: `stdout="(handled.n){1,2}"`},
	"marker":                      {command: script("echo $DYNAMIC_CONTAINER_EXPIRES"), inExec: `stdout=".n"`, inRun: `stdout="true`},
	"missing command":             {command: []string{"missing"}, inExec: `exit=[1-9] `, inRun: "exit=127"},
}

// exitNotices are the messages with which kubectl and the plugin repeat an exit code.
var exitNotices = regexp.MustCompile(notices.String() + `|command terminated with exit code \d+\n$`)

// TestRunIsLikeExec runs each command through both, in a pod of its own whose container has the
// same image.
func TestRunIsLikeExec(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	for name, tc := range execCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			pod := framework.NewPod("main")
			pod.Spec.Volumes = []v1.Volume{{Name: "data"}}
			pod.Spec.Containers[0].VolumeMounts = []v1.VolumeMount{{Name: "data", MountPath: "/data"}}
			pod.Spec.Containers[0].Env = []v1.EnvVar{{Name: "D", Value: "/data"}}
			pod = f.Start(pod)

			inRun := tc.observe(f, pod, "kubectl-dynamic", "run", pod.Name, imageFlag, "--volume-mount=data:/data", "--env=D=/data")
			inExec := tc.observe(f, pod, "kubectl", "exec", pod.Name, "--container=main")

			// A tool that the image lacks would fail in the same way through both.
			isExpected := inExec == inRun && !strings.Contains(inExec, "not found")
			if tc.inScript != "" && !f.HasHeldCommands() {
				tc.inRun = tc.inScript
			}
			if tc.inRun != "" {
				isExpected = regexp.MustCompile(tc.inExec).MatchString(inExec) && regexp.MustCompile(tc.inRun).MatchString(inRun)
			}
			if !isExpected {
				t.Errorf("%q:\nkubectl exec: %s\nrun:          %s", tc.command, inExec, inRun)
			}
		})
	}
}

// observe runs the command through the binary, and describes its exit code, output and effect.
func (tc execCase) observe(f *fixture, pod *v1.Pod, binary string, args ...string) string {
	if tc.stdin != "" {
		args = append(args, "-i")
	}
	command := f.Command(binary, append(append(args, "--"), tc.command...)...)
	var stdout, stderr strings.Builder
	command.Stdin = strings.NewReader(tc.stdin)
	command.Stdout = &stdout
	command.Stderr = &stderr
	if err := command.Run(); command.ProcessState == nil {
		f.T.Fatal(err)
	}
	var effect string
	if tc.effect != "" {
		effect = f.kubectl("exec", pod.Name, "--container=main", "--", "sh", "-c", tc.effect+"; rm -rf $D/*")
	}
	return fmt.Sprintf("exit=%d stdout=%q stderr=%q effect=%q", command.ProcessState.ExitCode(), &stdout, exitNotices.ReplaceAllString(stderr.String(), ""), effect)
}
