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
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// newNodeOutageFixture skips the test unless it may stop the components of the cluster.
func newNodeOutageFixture(t *testing.T) (*fixture, time.Duration) {
	setting := os.Getenv("OUTAGE_DURATION")
	if setting == "" {
		t.Skip("stops components of the cluster; run make test-outages")
	}
	f := newFixture(t)
	duration, err := time.ParseDuration(setting)
	f.Must(err)
	return f, duration
}

// expectEcho attaches to cat as soon as the cluster allows that.
func (f *fixture) expectEcho(pod *v1.Pod, name, line string) {
	f.T.Helper()
	f.Eventually("an attach to "+name, func() bool {
		return f.attachPlainly(pod, name, "spdy", line+"\n").readUntil(line) == nil
	})
}

func (f *fixture) waitForInterruption(pod *v1.Pod, name string) *v1.ContainerStateTerminated {
	f.T.Helper()
	var terminated *v1.ContainerStateTerminated
	f.Eventually("the stop of "+name, func() bool {
		terminated = dynamiccontainers.FindStatus(f.Get(pod), name).State.Terminated
		return terminated != nil
	})
	if terminated.Reason != "Interrupted" {
		f.T.Errorf("%s: got %+v, want the reason Interrupted", name, terminated)
	}
	return terminated
}

func TestOutageWithKubeletRestart(t *testing.T) {
	f, duration := newNodeOutageFixture(t)
	pod := f.Start(framework.NewPod("main"))
	for _, name := range []string{"returns", "gone"} {
		f.addWithRelayedSpec(pod, name, "cat")
		f.Must(f.attachPlainly(pod, name, "spdy", plainReleaseLine+"before\n").readUntil("before"))
	}

	startKubelet := f.StopComponent("kubelet")
	startAPIServer := f.StopComponent("kube-apiserver")
	startKubelet()
	time.Sleep(duration)
	startAPIServer()
	recovered := time.Now()

	f.expectEcho(pod, "returns", "after")
	t.Logf("the client attached %v after the outage", time.Since(recovered))
	t.Logf("the other command stopped %v after the outage", f.waitForInterruption(pod, "gone").FinishedAt.Sub(recovered))
	f.expectEcho(pod, "returns", "still")
	f.ExpectUntouched(pod, "main")
}

// mountLogsWithNodev replaces the pod's log directory with one that does not allow devices.
func (f *fixture) mountLogsWithNodev(pod *v1.Pod) string {
	output, err := exec.Command(os.Getenv("LOCAL_UP_CLUSTER"), "status", "-o", "json").Output()
	f.Must(err)
	var cluster struct{ PodLogsDir string }
	f.Must(json.Unmarshal(output, &cluster))
	dir := filepath.Join(cluster.PodLogsDir, fmt.Sprintf("%s_%s_%s", pod.Namespace, pod.Name, pod.UID))
	f.Must(unix.Mount("tmpfs", dir, "tmpfs", unix.MS_NODEV, ""))
	f.T.Cleanup(func() { f.Must(unix.Unmount(dir, unix.MNT_DETACH)) })
	return dir
}

func TestOutageOfRuntimeWithNodev(t *testing.T) {
	f, _ := newNodeOutageFixture(t)
	pod := f.Start(framework.NewPod("main"))
	dir := f.mountLogsWithNodev(pod)
	logged := func(name string) string {
		content, err := os.ReadFile(filepath.Join(dir, name, "0.log"))
		f.Must(err)
		return string(content)
	}
	for _, name := range []string{"resumes", "fails"} {
		f.addWithRelayedSpec(pod, name, "sh", "-c", "while sleep 0.2; do echo tick; done & cat")
		f.Must(f.attachPlainly(pod, name, "spdy", plainReleaseLine).readUntil("tick"))
		if content := logged(name); content != "" {
			t.Fatalf("%s: got the log %q before the restart", name, content)
		}
	}
	command, stderr := f.startScript(pod, "echo started; until [ -e /dev/shm/end ]; do echo tick; sleep 0.2; done; exit 7")

	f.StopComponent("containerd")()
	f.Eventually("containerd to write to the log", func() bool { return logged("resumes") != "" })
	// The kubelet cannot replace a file that is a mount point.
	blocked := filepath.Join(dir, "fails", "0.log")
	f.Must(unix.Mount(blocked, blocked, "", unix.MS_BIND, ""))

	f.expectEcho(pod, "resumes", "secret")
	f.expectEcho(pod, "resumes", "another secret")
	if content := logged("resumes"); content != "" {
		t.Errorf("got the log %q", content)
	}

	err := f.attachPlainly(pod, "fails", "spdy", "secret\n").readUntil("secret")
	if err == nil || !strings.Contains(err.Error(), "failed to discard") {
		t.Errorf("got the error %v from the attach", err)
	}
	f.waitForInterruption(pod, "fails")
	f.Eventually("the event", func() bool { return strings.Contains(f.kubectl("get", "events"), "fails cannot accept a client") })
	if strings.Contains(logged("fails"), "secret") {
		t.Error("the rejected client has caused output")
	}

	f.Eventually("the plugin to attach again", func() bool { return logged("w") == "" })
	f.kubectl("exec", pod.Name, "--container=main", "--", "touch", "/dev/shm/end")
	f.expectExit(command, stderr, 7)
}
