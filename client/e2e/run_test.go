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
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// slowWriter blocks once, at the end of the output, for longer than any timeout of the runtime.
type slowWriter struct {
	io.Writer
	remaining int
}

func (w *slowWriter) Write(data []byte) (int, error) {
	if w.remaining -= len(data); w.remaining < 0 && w.remaining+len(data) >= 0 {
		time.Sleep(12 * time.Second)
	}
	return w.Writer.Write(data)
}

func TestRunStreamsLargeOutputExactly(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	size := int64(100e6)
	runs := 10
	if testing.Short() {
		size = 12e6
		runs = 1
	}
	for run := range runs {
		// The command copies its input to stdout, and writes a transformed copy to stderr. Without
		// --quiet, a slow start would add a progress message to stderr.
		command := f.Command("kubectl-dynamic", "run", pod.Name, "-i", "--quiet", imageFlag, "--", "sh", "-c", "mkfifo /tmp/copy; tr a b </tmp/copy >&2 & tee /tmp/copy; wait")
		wantOut := sha256.New()
		wantErrOut := sha256.New()
		out := sha256.New()
		errOut := sha256.New()
		command.Stdin = io.TeeReader(io.LimitReader(rand.Reader, size), io.MultiWriter(wantOut, replacingWriter{wantErrOut}))
		command.Stdout = out
		command.Stderr = errOut
		if run == 0 {
			command.Stdout = &slowWriter{out, int(size) - 200e3}
		}
		if err := command.Run(); err != nil || !bytes.Equal(out.Sum(nil), wantOut.Sum(nil)) || !bytes.Equal(errOut.Sum(nil), wantErrOut.Sum(nil)) {
			t.Errorf("run %d: got error %v and checksums %x and %x, want %x and %x", run, err, out.Sum(nil), errOut.Sum(nil), wantOut.Sum(nil), wantErrOut.Sum(nil))
		}
	}
}

func TestRunWarnsAboutLargeLogs(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const mebibyte = 1 << 20
	pod := framework.NewPod("main")
	pod.Spec.Containers[0].Resources.Limits = v1.ResourceList{v1.ResourceEphemeralStorage: resource.MustParse("32Mi")}
	pod = f.Start(pod)
	const warning = "the node also logs this output"
	// Without temporary containers, the node logs exact streams too.
	logged := "--streams=exact"
	if f.hasTemporaryContainers() {
		logged = "--streams=logs"
	}

	for size, want := range map[int]int{8 * mebibyte: 0, 9 * mebibyte: 1} {
		stdout, stderr, exitCode := f.plugin("", "run", pod.Name, imageFlag, logged, "--", "head", "-c", fmt.Sprint(size), "/dev/zero")
		if got := strings.Count(stderr, warning); got != want || exitCode != 0 || len(stdout) != size {
			t.Errorf("got exit code %d, %d of %d bytes and %d warnings, want %d:\n%s", exitCode, len(stdout), size, got, want, stderr)
		}
	}
	// The runtime adds a prefix to each line, so 1.3 MB of output is 9 MB of logs.
	f.expectPlugin(0, warning, "run", pod.Name, imageFlag, "--retain", "--", "seq", "200000")
	f.ExpectUntouched(pod, "main")
}

type replacingWriter struct{ io.Writer }

func (w replacingWriter) Write(data []byte) (int, error) {
	return w.Writer.Write(bytes.ReplaceAll(data, []byte("a"), []byte("b")))
}

// startPodWithLongGracePeriod starts a pod in which a command has time to handle SIGTERM.
func (f *fixture) startPodWithLongGracePeriod() *v1.Pod {
	f.T.Helper()
	pod := framework.NewPod("main")
	pod.Spec.TerminationGracePeriodSeconds = new(int64(60))
	return f.Start(pod)
}

// startRun runs a container named w that exits with 0 on SIGTERM or after the given time. It
// returns after the command has started.
func (f *fixture) startRun(pod *v1.Pod, seconds int) (wait func() (exitCode int, stderr string), kill func() error) {
	f.T.Helper()
	command := f.Command("kubectl-dynamic", "run", pod.Name, "w", imageFlag, "--", "sh", "-c", fmt.Sprintf("trap 'exit 0' TERM; echo started; sleep %d & wait", seconds))
	var stderr bytes.Buffer
	command.Stderr = &stderr
	stdout, err := command.StdoutPipe()
	f.Must(err)
	f.Must(command.Start())
	_, err = bufio.NewReader(stdout).ReadString('\n')
	f.Must(err)
	return func() (int, string) {
		_ = command.Wait()
		return command.ProcessState.ExitCode(), stderr.String()
	}, command.Process.Kill
}

func TestRunIsStoppedFromOutside(t *testing.T) {
	t.Parallel()
	patch := func(patch string, subresources ...string) func(*fixture, *v1.Pod) error {
		return func(f *fixture, pod *v1.Pod) error {
			_, err := f.Pods.Patch(f.T.Context(), pod.Name, types.StrategicMergePatchType, []byte(patch), metav1.PatchOptions{}, subresources...)
			return err
		}
	}
	for name, stop := range map[string]func(*fixture, *v1.Pod) error{
		"deadline":     patch(`{"spec":{"activeDeadlineSeconds":1}}`),
		"image update": patch(`{"spec":{"containers":[{"name":"w","image":"` + framework.Pause + `"}]}}`),
		"removal":      patch(`{"spec":{"containers":[{"name":"w","$patch":"delete"}]}}`, "dynamic"),
		"deletion": func(f *fixture, pod *v1.Pod) error {
			return f.Pods.Delete(f.T.Context(), pod.Name, metav1.DeleteOptions{})
		},
		"eviction": func(f *fixture, pod *v1.Pod) error {
			return f.Pods.EvictV1(f.T.Context(), &policyv1.Eviction{Name: pod.Name})
		},
		"storage limit": func(f *fixture, pod *v1.Pod) error {
			return f.Command("kubectl", "exec", pod.Name, "--container=main", "--", "sh", "-c", "head -c 3000000 /dev/zero >/proc/1/fd/1").Run()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			pod := framework.NewPod("main")
			pod.Spec.Containers[0].Resources.Limits = v1.ResourceList{v1.ResourceEphemeralStorage: resource.MustParse("2Mi")}
			// Run detects the eviction only if the sandbox stops within the grace period.
			pod.Spec.TerminationGracePeriodSeconds = new(int64(30))
			pod = f.Start(pod)
			wait, _ := f.startRun(pod, 3600)
			f.Must(stop(f, pod))
			if exitCode, stderr := wait(); exitCode != 125 || strings.Contains(stderr, "kubectl dynamic remove") {
				t.Errorf("got exit code %d, want 125 and no advice to remove the container:\n%s", exitCode, stderr)
			}
		})
	}
}

// The command must receive the stop signal, and must be gone when run returns.
func TestTerminatedRunWaitsForItsCommand(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.startPodWithLongGracePeriod()
	command := f.Command("kubectl-dynamic", "run", pod.Name, imageFlag, "--", "sh", "-c", "trap 'sleep 3; echo last >/dev/shm/file; exit' TERM; echo started; sleep 3600 & wait")
	stdout, err := command.StdoutPipe()
	f.Must(err)
	f.Must(command.Start())
	_, err = bufio.NewReader(stdout).ReadString('\n')
	f.Must(err)
	f.Must(command.Process.Signal(syscall.SIGTERM))
	if err := command.Wait(); command.ProcessState.ExitCode() != 130 {
		t.Errorf("got %v, want exit code 130", err)
	}
	if got := f.kubectl("exec", pod.Name, "--container=main", "--", "grep", "-r", "", "/dev/shm"); got != "/dev/shm/file:last\n" {
		t.Errorf("got the files %q, want only the command's last write", got)
	}
}

func TestKilledRunExpires(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	pruned := f.Start(framework.NewPod("main"))
	reused := f.Start(framework.NewPod("main"))
	for _, pod := range []*v1.Pod{reused, pruned} {
		wait, kill := f.startRun(pod, 1)
		f.Must(kill())
		wait()
	}
	for _, pod := range []*v1.Pod{reused, pruned} {
		// A relay waits for its client until the kubelet stops it.
		f.Eventually("the end of the container", func() bool { return dynamiccontainers.FindStatus(f.Get(pod), "w").State.Terminated != nil })
	}
	f.Eventually("prune to remove the container", func() bool {
		stdout, stderr, exitCode := f.plugin("", "prune", pruned.Name)
		if exitCode != 0 {
			t.Fatal(stderr)
		}
		time.Sleep(time.Second)
		return strings.Contains(stdout, "expired containers removed: w")
	})
	if _, stderr, exitCode := f.plugin("", "run", reused.Name, imageFlag, "--", "true"); exitCode != 0 {
		t.Fatal(stderr)
	}
	for _, pod := range []*v1.Pod{reused, pruned} {
		f.expectContainers(pod, "main")
		f.Eventually("a ready pod without expiries", func() bool { pod = f.Get(pod); return framework.IsReady(pod) && countAnnotations(pod) == 0 })
	}
}

// The old container answers the readiness probe of the new container until it has terminated.
func TestSwapVerifiesWithoutOldContainer(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	serve := []string{"sh", "-c", "trap 'exit 0' TERM; echo ok >/tmp/index.html; while :; do httpd -f -p 8080 -h /tmp & wait; sleep 0.1; done"}
	for name, tc := range map[string]struct {
		args     []string
		wantName string
	}{
		"working container": {nil, "new"},
		"broken container":  {[]string{"--", "sleep", "3600"}, "old"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			pod := framework.NewPod("old")
			probe := []string{"wget", "-qO-", "127.0.0.1:8080"}
			pod.Spec.Containers[0].Command = serve
			pod.Spec.Containers[0].ReadinessProbe = &v1.Probe{PeriodSeconds: 2, TimeoutSeconds: 2, FailureThreshold: 4, Exec: &v1.ExecAction{Command: probe}}
			pod = f.Start(pod)
			_, stderr, exitCode := f.plugin("", append([]string{"swap", pod.Name, "old", "new", "--min-ready=1s"}, tc.args...)...)
			if names := framework.ContainerNames(f.Get(pod)); (exitCode == 0) != (tc.wantName == "new") || len(names) != 1 || !strings.HasPrefix(names[0], tc.wantName) {
				t.Fatalf("got exit code %d and containers %v, want %s:\n%s", exitCode, names, tc.wantName, stderr)
			}
			f.Eventually("the server", func() bool {
				return f.Command("kubectl", append([]string{"exec", pod.Name, "--"}, probe...)...).Run() == nil
			})
		})
	}
}
