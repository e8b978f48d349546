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
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/rand"

	"dynamic-containers/client/e2e/framework"
)

// BenchmarkPeers compares "kubectl dynamic run" with the other ways to run a command. Each way
// starts one client, runs "true" in the same image, and streams the output until the command exits.
func BenchmarkPeers(b *testing.B) {
	f := newFixture(b)
	pod := benchmarkPod{Pod: f.Start(framework.NewPod("main")), f: f}
	command := []string{"true"}
	framework.CompareWithPeers(b, framework.Timed(func() { f.Must(pod.runWithPlugin(command, io.Discard)) }),
		framework.Peer{Name: "exec", Way: framework.Timed(func() { f.Must(pod.execWithKubectl(command, io.Discard)) })},
		framework.Peer{Name: "debug", Way: inEphemeralContainer(newFixture(b), command)},
		framework.Peer{Name: "new-pod", Way: inNewPod(newFixture(b), command)},
		framework.Peer{Name: "runtime", Way: inRuntime(f, pod.Pod, command)},
	)
}

// inEphemeralContainer runs the command with "kubectl debug". An ephemeral container cannot be
// removed, and would slow the later samples, so each sample has its own pod.
func inEphemeralContainer(f *fixture, command []string) framework.Way {
	pod := f.Start(framework.NewPod("main"))
	return func() time.Duration {
		args := append([]string{"debug", pod.Name, imageFlag, "--profile=baseline", "--attach", "--quiet", "--"}, command...)
		took := framework.Timed(func() { f.Must(f.runKubectl(io.Discard, args...)) })()
		// kubectl debug does not return the command's exit code.
		f.Eventually("the ephemeral container to complete", func() bool {
			statuses := f.Get(pod).Status.EphemeralContainerStatuses
			return len(statuses) == 1 && statuses[0].State.Terminated != nil && statuses[0].State.Terminated.ExitCode == 0
		})
		f.deleteAllPods()
		pod = f.Start(framework.NewPod("main"))
		return took
	}
}

// inNewPod runs the command with "kubectl run --rm".
func inNewPod(f *fixture, command []string) framework.Way {
	args := append([]string{"run", "command", imageFlag, "--rm", "--stdin", "--restart=Never", "--quiet", "--command", "--"}, command...)
	return func() time.Duration {
		defer f.deleteAllPods()
		return framework.Timed(func() { f.Must(f.runKubectl(io.Discard, args...)) })()
	}
}

// inRuntime runs the command with "ctr run --rm", which creates, starts, awaits and deletes a
// container in the pod's sandbox. With CRI, each of those steps would start another crictl, and the
// kubelet would kill the unknown container.
func inRuntime(f *fixture, pod *v1.Pod, command []string) framework.Way {
	endpoint := os.Getenv("CLIENT_RUNTIME_ENDPOINT")
	if endpoint == "" {
		f.T.Skip("requires the node's containerd; run make bench-clients")
	}
	run := func(binary string, args ...string) []byte {
		cmd := exec.CommandContext(f.T.Context(), filepath.Join(os.Getenv("GO_OUT"), binary), args...)
		cmd.Env = append(os.Environ(), "CONTAINERD_SUPPRESS_DEPRECATION_WARNINGS=true")
		var stderr strings.Builder
		cmd.Stderr = &stderr
		stdout, err := cmd.Output()
		if err != nil {
			f.T.Fatalf("%s: %v: %s", binary, err, &stderr)
		}
		return stdout
	}
	_, neighborID, _ := strings.Cut(pod.Status.ContainerStatuses[0].ContainerID, "://")
	var neighbor struct{ Info runtimeInfo }
	f.Must(json.Unmarshal(run("crictl", "--config=/dev/null", "--runtime-endpoint="+endpoint, "inspect", neighborID), &neighbor))
	info, fifoDir := neighbor.Info, f.T.TempDir()
	return framework.Timed(func() {
		id := "benchmark-" + rand.String(8)
		run("ctr", append([]string{
			"--address=" + strings.TrimPrefix(endpoint, "unix://"), "--namespace=k8s.io", "run", "--rm",
			"--sandbox=" + info.SandboxID,
			fmt.Sprintf("--with-ns=network:/proc/%d/ns/net", info.PID),
			"--cgroup=" + strings.Replace(info.RuntimeSpec.Linux.CgroupsPath, neighborID, id, 1),
			"--snapshotter=" + info.Snapshotter,
			"--runc-binary=" + info.RuntimeOptions.BinaryName,
			"--runc-root=" + info.RuntimeOptions.Root,
			fmt.Sprint("--runc-systemd-cgroup=", info.RuntimeOptions.SystemdCgroup),
			"--fifo-dir=" + fifoDir,
			framework.Busybox, id,
		}, command...)...)
	})
}

// runtimeInfo is what containerd adds to the verbose status of a container.
type runtimeInfo struct {
	SandboxID      string
	PID            int
	Snapshotter    string
	RuntimeSpec    struct{ Linux struct{ CgroupsPath string } }
	RuntimeOptions struct {
		BinaryName    string `json:"binary_name"`
		Root          string `json:"root"`
		SystemdCgroup bool   `json:"systemd_cgroup"`
	}
}
