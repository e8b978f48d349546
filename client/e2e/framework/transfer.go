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

package framework

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
	"slices"
	"sync"
	"unicode"

	v1 "k8s.io/api/core/v1"
)

// StateMount is the flag that gives a command the directory /state of a pod with WithState.
const StateMount = "--volume-mount=state:/state"

const transferExitCode = 7

// transferScript copies stdin to stdout, and writes a changed copy to stderr. Its last output is
// the checksum of that copy, and follows the end of stdin.
var transferScript = fmt.Sprintf(`echo run >>/state/$0.runs
{ tee /dev/fd/3 | tr a b | tee /dev/stderr | sha256sum; } 3>&1
echo exited >/state/$0.exited
exit %d`, transferExitCode)

// WithState gives the pod's first container the directory /state, in which commands can record what
// they have done, even if their client has gone.
func WithState(pod *v1.Pod) {
	pod.Spec.Volumes = append(pod.Spec.Volumes, v1.Volume{Name: "state", EmptyDir: &v1.EmptyDirVolumeSource{}})
	first := &pod.Spec.Containers[0]
	first.VolumeMounts = append(first.VolumeMounts, v1.VolumeMount{Name: "state", MountPath: "/state"})
}

// ReadState returns a file in /state, or "" if it does not exist.
func (f *Fixture) ReadState(pod *v1.Pod, file string) string {
	f.T.Helper()
	command := f.Command("kubectl", "exec", pod.Name, "--container="+pod.Spec.Containers[0].Name, "--",
		"sh", "-c", `[ ! -e "$0" ] || cat "$0"`, "/state/"+file)
	var stderr bytes.Buffer
	command.Stderr = &stderr
	content, err := command.Output()
	if err != nil {
		f.T.Fatalf("reading /state/%s: %v: %s", file, err, &stderr)
	}
	return string(content)
}

// Transfer is a "kubectl dynamic run" that moves random data through all three streams. The test
// sets its pace, because the command blocks until the test receives its output.
type Transfer struct {
	f       *Fixture
	pod     *v1.Pod
	name    string
	input   []byte
	command *exec.Cmd
	pipe    io.Reader
	// EndInput closes stdin after the last byte. It does not block.
	EndInput func()

	stdout, stderr bytes.Buffer
	// wait receives the remaining output, and returns after the plugin has exited.
	wait func()
}

// StartTransfer starts a transfer of size bytes in a pod with WithState. The name is that of the
// container, and the seed of the data.
func (f *Fixture) StartTransfer(pod *v1.Pod, name string, size int, flags ...string) *Transfer {
	f.T.Helper()
	t := &Transfer{f: f, pod: pod, name: name, input: make([]byte, size)}
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(name))).Read(t.input)
	t.command = f.Command("kubectl-dynamic", slices.Concat(
		[]string{"run", pod.Name, name, "-i", "--quiet", "--image=" + Busybox, "--timeout=" + Timeout.String(), StateMount},
		flags, []string{"--", "sh", "-c", transferScript, name})...)
	t.command.Stderr = &t.stderr
	stdin, err := t.command.StdinPipe()
	f.Must(err)
	t.pipe, err = t.command.StdoutPipe()
	f.Must(err)
	f.Must(t.command.Start())

	ended := make(chan struct{})
	t.EndInput = sync.OnceFunc(func() { close(ended) })
	f.T.Cleanup(t.EndInput)
	go func() {
		// If the plugin exits early, the checksums differ.
		_, _ = stdin.Write(t.input)
		<-ended
		_ = stdin.Close()
	}()
	t.wait = sync.OnceFunc(func() {
		_, _ = t.stdout.ReadFrom(t.pipe)
		_ = t.command.Wait()
	})
	return t
}

// Receive reads the next bytes of stdout. It fails the test if the plugin exits first.
func (t *Transfer) Receive(size int) {
	t.f.T.Helper()
	if _, err := io.CopyN(&t.stdout, t.pipe, int64(size)); err != nil {
		t.wait()
		t.f.T.Fatalf("%s: stdout ended early: %v", t.name, t.verify())
	}
}

// ReceiveRest reads stdout in the background. Receive must not be called afterward.
func (t *Transfer) ReceiveRest() {
	go t.wait()
}

// HasExited returns true if the command has reached its last line, whatever the plugin knows.
func (t *Transfer) HasExited() bool {
	t.f.T.Helper()
	return t.f.ReadState(t.pod, t.name+".exited") != ""
}

// Finish ends the input, and waits for the plugin. It checks that the streams and the exit code are
// exact, and that the command has run once.
func (t *Transfer) Finish() {
	t.f.T.Helper()
	t.EndInput()
	t.wait()
	if err := t.verify(); err != nil {
		t.f.T.Errorf("%s: %v", t.name, err)
	}
	if runs := t.f.ReadState(t.pod, t.name+".runs"); runs != "run\n" {
		t.f.T.Errorf("%s: got the runs %q, want one", t.name, runs)
	}
}

func (t *Transfer) verify() error {
	wantStderr := bytes.ReplaceAll(t.input, []byte("a"), []byte("b"))
	wantStdout := fmt.Appendf(slices.Clip(t.input), "%x  -\n", sha256.Sum256(wantStderr))
	err := errors.Join(compareChecksums("stdout", t.stdout.Bytes(), wantStdout), compareChecksums("stderr", t.stderr.Bytes(), wantStderr))
	if state := t.command.ProcessState; err != nil || state.ExitCode() != transferExitCode {
		// The plugin's error is the text that follows the random data.
		tail := t.stderr.Bytes()[bytes.LastIndexFunc(t.stderr.Bytes(), func(r rune) bool { return r > unicode.MaxASCII })+1:]
		return errors.Join(fmt.Errorf("got %v, want exit status %d; stderr ends with %q", state, transferExitCode, tail), err)
	}
	return nil
}

func compareChecksums(stream string, got, want []byte) error {
	if gotSum, wantSum := sha256.Sum256(got), sha256.Sum256(want); gotSum != wantSum {
		return fmt.Errorf("%s has %d bytes and the checksum %x, want %d bytes and %x", stream, len(got), gotSum, len(want), wantSum)
	}
	return nil
}
