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

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	apitest "k8s.io/cri-api/pkg/apis/testing"
)

// fakeRuntime writes a timestamp to the log of each container that it starts, as the container's
// command would.
type fakeRuntime struct {
	*apitest.FakeRuntimeService
	logDirectory string
	printed      string
	// interruptions is the number of sandboxes that stop right after their container has started.
	interruptions int
	// startFailures is the number of sandboxes that stop while their container is starting.
	// PodSandboxStatus reports such a sandbox as stopped only from the second call.
	startFailures int
	stopPending   bool
	// failedStops is the number of StopPodSandbox calls that fail.
	failedStops int
}

func (f *fakeRuntime) PodSandboxStatus(ctx context.Context, id string, verbose bool) (*runtimeapi.PodSandboxStatusResponse, error) {
	response, err := f.FakeRuntimeService.PodSandboxStatus(ctx, id, verbose)
	if f.stopPending {
		f.stopPending = false
		f.Lock()
		defer f.Unlock()
		f.Sandboxes[id].State = runtimeapi.PodSandboxState_SANDBOX_NOTREADY
	}
	return response, err
}

func (f *fakeRuntime) StopPodSandbox(ctx context.Context, id string) error {
	if f.failedStops > 0 {
		f.failedStops--
		return errors.New("no such device")
	}
	return f.FakeRuntimeService.StopPodSandbox(ctx, id)
}

func (f *fakeRuntime) CreateContainer(ctx context.Context, sandbox string, config *runtimeapi.ContainerConfig, sandboxConfig *runtimeapi.PodSandboxConfig) (string, error) {
	f.Lock()
	f.logDirectory = sandboxConfig.LogDirectory
	f.Unlock()
	return f.FakeRuntimeService.CreateContainer(ctx, sandbox, config, sandboxConfig)
}

func (f *fakeRuntime) StartContainer(ctx context.Context, id string) error {
	if f.startFailures > 0 {
		f.startFailures--
		f.stopPending = true
		return errors.New("no such file or directory")
	}
	if err := f.FakeRuntimeService.StartContainer(ctx, id); err != nil {
		return err
	}
	f.Lock()
	defer f.Unlock()
	printed := f.printed
	if printed == "" {
		now := time.Now()
		printed = fmt.Sprintf("%d.%06d", now.Unix(), now.Nanosecond()/1000+1)
	}
	container := f.Containers[id]
	container.LogPath = filepath.Join(f.logDirectory, container.Metadata.Name+".log")
	if f.interruptions > 0 {
		f.interruptions--
		f.Sandboxes[container.SandboxID].State = runtimeapi.PodSandboxState_SANDBOX_NOTREADY
	}
	return os.WriteFile(container.LogPath, []byte("2026-11-30T08:17:11.5Z stdout F "+printed+"\n"), 0o600)
}

func newFakeRuntimeBenchmark(t *testing.T, runtime *fakeRuntime) *benchmark {
	runtime.FakeRuntimeService = apitest.NewFakeRuntimeService()
	return &benchmark{runtime: runtime, namespace: "dynamic-perf-x", scratch: t.TempDir(), options: options{image: "busybox", timeout: time.Minute}}
}

func TestBaselineLeavesNoSandbox(t *testing.T) {
	for name, tc := range map[string]struct {
		runtime     fakeRuntime
		wantRetries int
		wantErr     string
	}{
		"successful sample":                            {},
		"kubelet stops the sandbox during two samples": {runtime: fakeRuntime{interruptions: 2}, wantRetries: 2},
		"kubelet stops the sandbox before two starts":  {runtime: fakeRuntime{startFailures: 2}, wantRetries: 2},
		"kubelet stops the sandbox after the sample":   {runtime: fakeRuntime{failedStops: 1}},
		"container does not print a timestamp":         {runtime: fakeRuntime{printed: "$EPOCHREALTIME"}, wantErr: "expected seconds and microseconds"},
		"container uses a different clock":             {runtime: fakeRuntime{printed: "1000000000.000000"}, wantErr: "before the request"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFakeRuntimeBenchmark(t, &tc.runtime)
			err := b.baseline(t.Context(), "plain", 1)
			got := b.report.rows()
			if !matchesError(err, tc.wantErr) {
				t.Fatalf("got sample %v and error %v, want error %q", got, err, tc.wantErr)
			}
			if tc.wantErr == "" && len(got) != len(milestonesOf[opBaseline]) {
				t.Errorf("got rows %v, want one per baseline milestone", got)
			}
			if b.report.baselineRetries != tc.wantRetries {
				t.Errorf("got %d retries, want %d", b.report.baselineRetries, tc.wantRetries)
			}
			if len(tc.runtime.Sandboxes) > 0 {
				t.Errorf("got %d leftover sandboxes, want none", len(tc.runtime.Sandboxes))
			}
		})
	}
}

func TestRemoveSandboxesIgnoresOtherRuns(t *testing.T) {
	runtime := &fakeRuntime{}
	b := newFakeRuntimeBenchmark(t, runtime)
	for i, run := range []string{b.namespace, "dynamic-perf-other", b.namespace} {
		config := &runtimeapi.PodSandboxConfig{
			Metadata: &runtimeapi.PodSandboxMetadata{Name: fmt.Sprint(i), Namespace: run, Uid: fmt.Sprint(i)},
			Labels:   map[string]string{runLabel: run},
		}
		if _, err := runtime.RunPodSandbox(t.Context(), config, ""); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.removeSandboxes(t.Context()); err != nil {
		t.Fatal(err)
	}
	if len(runtime.Sandboxes) != 1 {
		t.Fatalf("got %d remaining sandboxes, want 1", len(runtime.Sandboxes))
	}
	for _, left := range runtime.Sandboxes {
		if left.Metadata.Namespace != "dynamic-perf-other" {
			t.Errorf("the sandbox of run %s was not removed", left.Metadata.Namespace)
		}
	}
}

func TestRemovalBaseline(t *testing.T) {
	kubelet := exec.Command("sleep", "60")
	if err := kubelet.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = kubelet.Process.Kill(), kubelet.Wait() }()
	b := newFakeRuntimeBenchmark(t, &fakeRuntime{})
	b.options.pids = map[string]int{"kubelet": kubelet.Process.Pid}
	if err := b.baseline(t.Context(), "batch", 3); err != nil {
		t.Fatal(err)
	}
	if got := b.report.find("batch", opStopBaseline); got == nil || len(got.samples) != 1 {
		t.Errorf("got %+v, want one sample for all containers", got)
	}
}

// blockingRuntime fails where containerd would block: when its event queue for the paused kubelet
// is full. The kubelet is paused for the lifetime of each sandbox.
type blockingRuntime struct {
	*fakeRuntime
	queuedEvents atomic.Int64
}

func (r *blockingRuntime) RunPodSandbox(ctx context.Context, config *runtimeapi.PodSandboxConfig, handler string) (string, error) {
	r.queuedEvents.Store(4)
	return r.fakeRuntime.RunPodSandbox(ctx, config, handler)
}

func (r *blockingRuntime) RemoveContainer(ctx context.Context, id string) error {
	if r.queuedEvents.Add(4) > 100 {
		return errors.New("the event queue is full")
	}
	return r.fakeRuntime.RemoveContainer(ctx, id)
}

func TestRuntimeCyclesFitEventQueue(t *testing.T) {
	runtime := &fakeRuntime{}
	b := newFakeRuntimeBenchmark(t, runtime)
	b.runtime = &blockingRuntime{fakeRuntime: runtime}
	if rate, err := b.runtimeCycles(t.Context()); err != nil || rate <= 0 {
		t.Errorf("got rate %v and error %v, want a positive rate", rate, err)
	}
}
