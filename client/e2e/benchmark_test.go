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
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/client-go/util/workqueue"
	utilexec "k8s.io/utils/exec"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// These benchmarks compare the plugin and the library with their plain equivalents. Run them with
// "make bench-clients".

var podSizes = []int{1, 100}

// benchmarkCommand also has the expected results, and how many copies run concurrently.
type benchmarkCommand struct {
	name     string
	command  []string
	copies   int
	exitCode int
	output   int
}

var (
	shortCommand = benchmarkCommand{name: "succeeds", command: []string{"true"}, copies: 1}
	manyLines    = benchmarkCommand{name: "million-lines", command: []string{"seq", "1000000"}, copies: 1, output: 6_888_896}
	largeOutput  = benchmarkCommand{name: "100MB", command: []string{"dd", "if=/dev/zero", "bs=1000000", "count=100"}, copies: 1, output: 100_000_000}
)

// BenchmarkRun compares running a command with pods/exec.
func BenchmarkRun(b *testing.B) {
	commands := []benchmarkCommand{
		shortCommand,
		{name: "20-at-once", command: []string{"true"}, copies: 20},
		{name: "fails", command: []string{"false"}, copies: 1, exitCode: 1},
		manyLines,
		largeOutput,
	}
	forEachPodSize(b, func(b *testing.B, pod benchmarkPod) {
		for _, w := range commands {
			if len(pod.Spec.Containers) > 1 && (w.exitCode != 0 || w.output > 0) {
				continue
			}
			b.Run(w.name+"/plugin", func(b *testing.B) {
				framework.Compare(b, w.way(b, pod.runWithPlugin), w.way(b, pod.execWithKubectl))
			})
			b.Run(w.name+"/library", func(b *testing.B) {
				framework.Compare(b, w.way(b, pod.runWithLibrary), w.way(b, pod.execWithClientGo))
			})
		}
	})
}

// BenchmarkRunCPU compares the CPU times of the plugin and of kubectl exec, including the cluster's
// share. The short command shows how much of that time does not depend on the output.
func BenchmarkRunCPU(b *testing.B) {
	f := newFixture(b)
	pod := benchmarkPod{Pod: f.Start(framework.NewPod("main")), f: f}
	meter := framework.NewCPUMeter(b)
	for _, w := range []benchmarkCommand{shortCommand, manyLines} {
		b.Run(w.name, func(b *testing.B) {
			framework.Compare(b, meter.Way(w.way(b, pod.runWithPlugin)), meter.Way(w.way(b, pod.execWithKubectl)))
		})
	}
	f.deleteAllPods()
}

// BenchmarkRunOverSlowLink compares the plugin with kubectl exec at a round trip of 50 ms.
func BenchmarkRunOverSlowLink(b *testing.B) {
	f := newFixture(b)
	proxy := &faultyProxy{roundTrip: 50 * time.Millisecond}
	pod := benchmarkPod{Pod: f.Start(framework.NewPod("main")), f: f, serverFlags: proxy.flags(f)}
	for _, w := range []benchmarkCommand{shortCommand, largeOutput} {
		b.Run(w.name, func(b *testing.B) {
			framework.Compare(b, w.way(b, pod.runWithPlugin), w.way(b, pod.execWithKubectl))
		})
	}
	f.deleteAllPods()
}

// way returns the way that runs all copies, and checks their results.
func (w benchmarkCommand) way(b *testing.B, run func(command []string, stdout io.Writer) error) framework.Way {
	return framework.Timed(func() {
		var wg sync.WaitGroup
		for range w.copies {
			wg.Go(func() {
				var output byteCounter
				if err := run(w.command, &output); exitCodeOf(err) != w.exitCode || int(output) != w.output {
					b.Errorf("got %d bytes and the error %v, want %d bytes and the exit code %d", output, err, w.output, w.exitCode)
				}
			})
		}
		wg.Wait()
	})
}

type byteCounter int

func (c *byteCounter) Write(data []byte) (int, error) {
	*c += byteCounter(len(data))
	return len(data), nil
}

func exitCodeOf(err error) int {
	var fromProcess interface{ ExitCode() int }
	var fromExec utilexec.ExitError
	var fromRun *dynamiccontainers.ExitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &fromProcess):
		return fromProcess.ExitCode()
	case errors.As(err, &fromExec):
		return fromExec.ExitStatus()
	case errors.As(err, &fromRun):
		return fromRun.Code
	}
	return -1
}

// BenchmarkAddAndRemove compares each update with a patch of pods/dynamic. The times include the
// wait for the kubelet, except for an addition with kubectl, which does not wait by default.
func BenchmarkAddAndRemove(b *testing.B) {
	forEachPodSize(b, func(b *testing.B, pod benchmarkPod) {
		for _, c := range []struct {
			name       string
			way, plain updates
		}{
			{"plugin", updates{pod.addWithPlugin, pod.removeWithPlugin}, updates{pod.addWithKubectl, pod.removeWithKubectl}},
			{"library", updates{pod.addWithLibrary, pod.removeWithLibrary}, updates{pod.addWithClientGo, pod.removeWithClientGo}},
		} {
			b.Run("add/"+c.name, func(b *testing.B) { framework.Compare(b, c.way.addition(pod), c.plain.addition(pod)) })
			b.Run("remove/"+c.name, func(b *testing.B) { framework.Compare(b, c.way.removal(pod), c.plain.removal(pod)) })
		}
	})
}

// updates add and remove the Sleeper with the given name.
type updates struct{ add, remove func(name string) }

func (u updates) addition(pod benchmarkPod) framework.Way {
	return func() time.Duration {
		name := dynamiccontainers.GenerateName(pod.Pod, "added-")
		took := framework.Timed(func() { u.add(name) })()
		pod.f.waitFor(pod.Pod, name, dynamiccontainers.Started)
		pod.removeWithLibrary(name)
		return took
	}
}

func (u updates) removal(pod benchmarkPod) framework.Way {
	return func() time.Duration {
		name := dynamiccontainers.GenerateName(pod.Pod, "added-")
		pod.addWithLibrary(name)
		return framework.Timed(func() { u.remove(name) })()
	}
}

// BenchmarkList compares listing all containers with listing all pods. No scheduler handles the
// pods, because one node could not run them.
func BenchmarkList(b *testing.B) {
	for _, count := range []int{20, 2000} {
		b.Run(fmt.Sprint("pods=", count), func(b *testing.B) {
			f := newFixture(b)
			pod := framework.NewPod("main", "helper")
			pod.Spec.SchedulerName = "none"
			workqueue.ParallelizeUntil(b.Context(), 8, count, func(int) {
				if _, err := f.Pods.Create(b.Context(), pod.DeepCopy(), metav1.CreateOptions{}); err != nil {
					b.Error(err)
				}
			})
			list := func(args ...string) framework.Way {
				return framework.Timed(func() { f.Must(f.runKubectl(io.Discard, args...)) })
			}
			framework.Compare(b, list("dynamic", "list", "-A"), list("get", "pods", "-A"))
			// The namespace controller would delete the pods during the next benchmark.
			f.Must(f.Pods.DeleteCollection(b.Context(), metav1.DeleteOptions{}, metav1.ListOptions{}))
		})
	}
}

// runKubectl runs kubectl as a user does, so that the plugin's times include the start of kubectl.
func (f *fixture) runKubectl(stdout io.Writer, args ...string) error {
	command := f.Command("kubectl", args...)
	if args[0] == "dynamic" {
		// kubectl finds a plugin only by the arguments before the first flag.
		command.Args = slices.Concat(command.Args[:2], args[1:2], command.Args[2:3], args[2:])
		command.Env = append(command.Env, "PATH="+os.Getenv("GO_OUT"))
	}
	var stderr bytes.Buffer
	command.Stdout, command.Stderr = stdout, &stderr
	if err := command.Run(); err != nil {
		return fmt.Errorf("%w: %s", err, &stderr)
	}
	return nil
}

// benchmarkPod has each way to act on one pod.
type benchmarkPod struct {
	*v1.Pod
	f      *fixture
	client dynamiccontainers.Client
	// serverFlags make run and exec connect through a proxy.
	serverFlags []string
}

func forEachPodSize(b *testing.B, benchmark func(*testing.B, benchmarkPod)) {
	for _, size := range podSizes {
		b.Run(fmt.Sprint("containers=", size), func(b *testing.B) {
			f := newFixture(b)
			names := []string{"main"}
			for i := 1; i < size; i++ {
				names = append(names, fmt.Sprint("idle-", i))
			}
			pod := f.Start(framework.NewPod(names...))
			benchmark(b, benchmarkPod{Pod: pod, f: f, client: dynamiccontainers.NewForConfigOrDie(f.Config)})
			// The kubelet would stop the containers during the next benchmark.
			f.deleteAllPods()
		})
	}
}

// deleteAllPods returns after the kubelet has stopped the pods of the namespace.
func (f *fixture) deleteAllPods() {
	f.Must(f.Pods.DeleteCollection(f.T.Context(), metav1.DeleteOptions{}, metav1.ListOptions{}))
	f.Eventually("the deletion of the pods", func() bool { return len(f.List("")) == 0 })
}

func (p benchmarkPod) runWithPlugin(command []string, stdout io.Writer) error {
	return p.f.runKubectl(stdout, slices.Concat([]string{"dynamic", "run", p.Name, imageFlag}, p.serverFlags, []string{"--"}, command)...)
}

func (p benchmarkPod) execWithKubectl(command []string, stdout io.Writer) error {
	return p.f.runKubectl(stdout, slices.Concat([]string{"exec", p.Name, "--container=main"}, p.serverFlags, []string{"--"}, command)...)
}

func (p benchmarkPod) runWithLibrary(command []string, stdout io.Writer) error {
	pod := &v1.Pod{Namespace: p.Namespace, Name: p.Name}
	container := v1.Container{Image: framework.Busybox, Command: command}
	_, err := p.client.Run(p.f.T.Context(), pod, dynamiccontainers.Command{Container: container, Stdout: stdout, Stderr: io.Discard})
	return err
}

func (p benchmarkPod) execWithClientGo(command []string, stdout io.Writer) error {
	request := p.f.Client.CoreV1().RESTClient().Post().Namespace(p.Namespace).Resource("pods").Name(p.Name).SubResource("exec").
		VersionedParams(&v1.PodExecOptions{Container: "main", Command: command, Stdout: true, Stderr: true}, scheme.ParameterCodec)
	executor, err := remotecommand.NewSPDYExecutor(p.f.Config, http.MethodPost, request.URL())
	if err != nil {
		return err
	}
	return executor.StreamWithContext(p.f.T.Context(), remotecommand.StreamOptions{Stdout: stdout, Stderr: io.Discard})
}

func (p benchmarkPod) addWithPlugin(name string) {
	p.f.Must(p.f.runKubectl(io.Discard, append([]string{"dynamic", "add", p.Name, name, imageFlag, "--"}, framework.Sleeper(name).Command...)...))
}

func (p benchmarkPod) removeWithPlugin(name string) {
	p.f.Must(p.f.runKubectl(io.Discard, "dynamic", "remove", p.Name, name))
}

func (p benchmarkPod) addWithKubectl(name string) {
	p.patchWithKubectl(framework.Sleeper(name))
}

func (p benchmarkPod) removeWithKubectl(name string) {
	p.patchWithKubectl(map[string]string{"name": name, "$patch": "delete"})
	isTerminated := fmt.Sprintf(`--for=jsonpath={.status.containerStatuses[?(@.name==%q)].state.terminated.reason}`, name)
	p.f.Must(p.f.runKubectl(io.Discard, "wait", "pod", p.Name, isTerminated))
}

func (p benchmarkPod) patchWithKubectl(item any) {
	p.f.Must(p.f.runKubectl(io.Discard, "patch", "pod", p.Name, "--subresource=dynamic", "--patch", string(p.patchFor(item))))
}

func (p benchmarkPod) addWithLibrary(name string) {
	pod, err := p.client.Add(p.f.T.Context(), p.Pod, framework.Sleeper(name))
	p.f.Must(err)
	_, err = p.client.Wait(p.f.T.Context(), pod, name, dynamiccontainers.Started)
	p.f.Must(err)
}

func (p benchmarkPod) removeWithLibrary(name string) {
	pod, err := p.client.Remove(p.f.T.Context(), p.Pod, name)
	p.f.Must(err)
	_, err = p.client.Wait(p.f.T.Context(), pod, name, dynamiccontainers.Removed)
	p.f.Must(err)
}

func (p benchmarkPod) addWithClientGo(name string) {
	p.patchWithClientGo(framework.Sleeper(name), name, func(s v1.ContainerState) bool { return s.Running != nil })
}

func (p benchmarkPod) removeWithClientGo(name string) {
	p.patchWithClientGo(map[string]string{"name": name, "$patch": "delete"}, name, func(s v1.ContainerState) bool { return s.Terminated != nil })
}

func (p benchmarkPod) patchWithClientGo(item any, name string, isReached func(v1.ContainerState) bool) {
	pod, err := p.f.Pods.Patch(p.f.T.Context(), p.Name, types.StrategicMergePatchType, p.patchFor(item), metav1.PatchOptions{}, "dynamic")
	p.f.Must(err)
	watcher, err := p.f.Pods.Watch(p.f.T.Context(), metav1.SingleObject(pod.ObjectMeta))
	p.f.Must(err)
	defer watcher.Stop()
	for event := range watcher.ResultChan() {
		if status := dynamiccontainers.FindStatus(event.Object.(*v1.Pod), name); status != nil && isReached(status.State) {
			return
		}
	}
	p.f.T.Fatalf("the watch for container %s has ended", name)
}

// patchFor returns the strategic merge patch with one item for spec.containers.
func (p benchmarkPod) patchFor(item any) []byte {
	patch, err := json.Marshal(map[string]any{"spec": map[string]any{"containers": []any{item}}})
	p.f.Must(err)
	return patch
}
