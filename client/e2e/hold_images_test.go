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
	"bufio"
	"bytes"
	"debug/elf"
	"encoding/binary"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/creack/pty"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/e2e/framework"
)

// startHeldPod starts a pod on a node with kubelet-hold, after the modifications.
func startHeldPod(t *testing.T, modifications ...func(*v1.Pod)) (*fixture, *v1.Pod) {
	t.Parallel()
	f := newFixture(t)
	if !f.HasHeldCommands() {
		t.Skip("requires kubelet-hold")
	}
	pod := framework.NewPod("main")
	for _, modify := range modifications {
		modify(pod)
	}
	return f, f.Start(pod)
}

// expectRun checks the exact outcome of "kubectl dynamic run".
func (f *fixture) expectRun(want outcome, pod *v1.Pod, args ...string) {
	f.T.Helper()
	stdout, stderr, exitCode := f.plugin("", append([]string{"run", pod.Name, "--quiet", "--timeout=" + framework.Timeout.String()}, args...)...)
	if got := (outcome{stdout, stderr, exitCode}); got != want {
		f.T.Errorf("%q:\ngot  %v\nwant %v", args, got, want)
	}
}

// hostFiles returns the host's executables, at /bin, with their libraries.
func (f *fixture) hostFiles(names ...string) map[string][]byte {
	files := map[string][]byte{}
	for _, name := range names {
		path, err := exec.LookPath(name)
		f.Must(err)
		files["/bin/"+name], err = os.ReadFile(path)
		f.Must(err)
		// ldd fails for a static executable.
		libraries, _ := exec.Command("ldd", path).Output()
		for _, library := range regexp.MustCompile(`/\S+`).FindAllString(string(libraries), -1) {
			files[library], err = os.ReadFile(library)
			f.Must(err)
		}
	}
	return files
}

func TestRunNeedsNoShell(t *testing.T) {
	f, pod := startHeldPod(t)
	f.expectRun(outcome{stdout: "pause.c v3.10.2-dynamic\n"}, pod, "--image="+framework.Pause, "--", "/pause", "-v")
	f.expectPlugin(127, `cannot run "sh": executable file not found`, "run", pod.Name, "--image="+framework.Pause, "--", "sh")

	files := map[string][]byte{"/busybox/sh": f.hostFiles("busybox")["/bin/busybox"]}
	image := startRegistry(f, "").pushFiles("debug", files, map[string]any{"Env": []string{"PATH=/busybox"}})
	f.expectRun(outcome{"a\r\n\x00", "b", 3}, pod, "--image="+image, "--", "sh", "-c", `printf 'a\r\n\0'; printf b >&2; exit 3`)
}

func TestRunUsesTheCommandOfTheImage(t *testing.T) {
	f, pod := startHeldPod(t)
	f.expectRun(outcome{stdout: "pause.c v3.10.2-dynamic\n"}, pod, "--image="+framework.Pause, "--command=false", "--", "-v")

	f.expectPlugin(127, "use --command=false", "run", pod.Name, "--image="+framework.Pause, "--", "-v")

	registry, files := startRegistry(f, ""), f.hostFiles("busybox")
	image := "--image=" + registry.pushFiles("entrypoint", files, map[string]any{
		"Entrypoint": []string{"/bin/busybox", "sh", "-c", `printf '[%s]' "$@"; printf b >&2; exit 3`, "sh", "$(A)"},
		"Cmd":        []string{"$$", ""},
	})
	f.expectRun(outcome{"[$(A)][$$][]", "b", 3}, pod, image, "--env=A=1")
	f.expectRun(outcome{"[$(A)][--a][$(A)]", "b", 3}, pod, image, "--env=A=1", "--command=false", "--", "--a", "$(A)")
	f.expectPlugin(125, "has no ENTRYPOINT or CMD", "run", pod.Name, "--image="+registry.pushFiles("none", files, nil))
}

func TestRunNamesAnImageForAnotherProcessor(t *testing.T) {
	f, pod := startHeldPod(t)
	foreign := f.hostFiles("busybox")["/bin/busybox"]
	// No emulator is registered for this machine, whose number is at offset 18 of the header.
	binary.NativeEndian.PutUint16(foreign[18:], uint16(elf.EM_VAX))
	image := startRegistry(f, "").pushFiles("foreign", map[string][]byte{"/bin/sh": foreign, "/bin/true": foreign}, nil)
	f.expectPlugin(126, `"/bin/true": exec format error`, "run", pod.Name, "--image="+image, "--", "true")
}

// terminalSession is "kubectl dynamic run" on a terminal.
type terminalSession struct {
	f        *fixture
	command  *exec.Cmd
	terminal *os.File
	output   *bufio.Reader
}

func (f *fixture) startTerminal(pod *v1.Pod, args ...string) terminalSession {
	command := f.Command("kubectl-dynamic", append([]string{"run", pod.Name, "-it", "--quiet"}, args...)...)
	terminal, err := pty.StartWithSize(command, &pty.Winsize{Rows: 24, Cols: 200})
	f.Must(err)
	f.T.Cleanup(func() { _ = terminal.Close() })
	return terminalSession{f, command, terminal, bufio.NewReader(terminal)}
}

// send types the keys, and reads the output up to the text.
func (s terminalSession) send(keys, text string) {
	s.f.T.Helper()
	_, err := s.terminal.WriteString(keys)
	s.f.Must(err)
	for output := []byte{}; !bytes.HasSuffix(output, []byte(text)); {
		b, err := s.output.ReadByte()
		if err != nil {
			s.f.T.Fatalf("got the output %q and error %v, want %q", output, err, text)
		}
		output = append(output, b)
	}
}

func (s terminalSession) exit() {
	s.f.T.Helper()
	s.send("exit 4\r", "")
	rest, _ := io.ReadAll(s.output)
	s.f.expectExit(s.command, bytes.NewBuffer(rest), 4)
}

func TestShellOfTheImageIsNotLogged(t *testing.T) {
	f, pod := startHeldPod(t)
	session := f.startTerminal(pod, imageFlag)
	session.send("", "# ")
	session.send("echo pass''word\r", "password")
	if logs := f.kubectl("logs", pod.Name, "--all-containers"); strings.Contains(logs, "pass") {
		t.Errorf("got the logs %q", logs)
	}
	session.exit()
}

// GNU timeout creates a process group, unless it leads its session. A background group cannot read
// from the terminal.
func TestCommandOwnsTheTerminal(t *testing.T) {
	f, pod := startHeldPod(t)
	files := f.hostFiles("timeout", "dash", "env", "mkfifo", "rm", "sed", "sleep", "tr")
	files["/bin/sh"] = files["/bin/dash"]
	session := f.startTerminal(pod, "--image="+startRegistry(f, "").pushFiles("gnu", files, nil), "--", "timeout", "600", "sh")
	session.send("", "# ")
	session.send("sh -c \"echo a''b; exec sleep 3600\"\r", "ab\r\n")
	session.send("\x03", "# ")
	session.exit()
}
