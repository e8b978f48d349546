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
	goruntime "runtime"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/klog/v2"
)

// runLabel marks the sandboxes that the benchmark creates. Its value is the namespace of the run.
const runLabel = "dynamic-perf.k8s.io/run"

// baseline measures the runtime baseline, which is the time that the container runtime alone needs
// to start count containers concurrently in an existing sandbox. Each milestone is measured until
// the last container reaches it. The baseline is a lower bound for any kubelet.
//
// The kubelet's housekeeping kills unknown sandboxes every 2 seconds, so the kubelet is paused
// during the sample if its PID is known. Otherwise the sample is retried if the kubelet interferes,
// and the removal baseline is skipped because the sandbox does not live long enough.
func (b *benchmark) baseline(ctx context.Context, scenario string, count int) error {
	for {
		interrupted, err := b.baselineOnce(ctx, scenario, count)
		if !interrupted {
			return err
		}
		klog.FromContext(ctx).Info("Kubelet stopped the sandbox during a baseline sample, retrying", "err", err)
		b.report.baselineRetries++
	}
}

func (b *benchmark) baselineOnce(ctx context.Context, scenario string, count int) (interrupted bool, err error) {
	defer b.pauseKubelet()()
	sandbox, sandboxConfig, err := b.newSandbox(ctx)
	if err != nil {
		return false, err
	}
	defer func() {
		// The kubelet may have already removed the sandbox. The final cleanup finds leftover sandboxes by
		// label.
		if removeErr := b.removeSandbox(context.WithoutCancel(ctx), sandbox); removeErr != nil && err == nil && !interrupted {
			err = removeErr
		}
	}()

	_, kubeletPaused := b.options.pids["kubelet"]
	if kubeletPaused {
		// Let the sandbox become idle, like the pods that containers are added to. Keep the wait short,
		// because the node becomes NotReady if the kubelet is paused for too long.
		if err := sleep(ctx, min(b.options.pause, time.Second)); err != nil {
			return false, err
		}
	}
	ids, started, err := b.startBaseline(ctx, count, sandbox, sandboxConfig)
	sandboxStopped := b.isSandboxStopped(ctx, sandbox)
	if err != nil && !sandboxStopped {
		// The sandbox process exits shortly before the runtime reports the sandbox as stopped.
		_ = wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, 2*time.Second, false, func(ctx context.Context) (bool, error) {
			sandboxStopped = b.isSandboxStopped(ctx, sandbox)
			return sandboxStopped, nil
		})
	}
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	if err != nil || sandboxStopped {
		return sandboxStopped, err
	}
	b.report.add(scenario, opBaseline, started)
	if !kubeletPaused {
		return false, nil
	}
	stopped, err := b.stopBaseline(ctx, ids)
	if err == nil {
		b.report.add(scenario, opStopBaseline, stopped)
	}
	return false, err
}

// startBaseline starts count containers concurrently, and returns their IDs.
func (b *benchmark) startBaseline(ctx context.Context, count int, sandbox string, sandboxConfig *runtimeapi.PodSandboxConfig) ([]string, sample, error) {
	ids := make([]string, count)
	samples := make([]sample, count)
	// Use a timeout, because a container in a stopped sandbox never prints its timestamp.
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	start := time.Now()
	for i := range samples {
		group.Go(func() (err error) {
			ids[i], samples[i], err = b.createAndStart(ctx, start, fmt.Sprintf("c%d", i), sandbox, sandboxConfig)
			return err
		})
	}
	err := group.Wait()
	return ids, slowest(samples), err
}

// baselineInPod measures the runtime baseline for count containers in the sandbox of a pod. The
// baseline grows with the pod, because containerd reads the status of each container in the sandbox
// for each of its events. The kubelet's PID must be known.
func (b *benchmark) baselineInPod(ctx context.Context, pod string, count int) (started, stopped sample, err error) {
	_, id, _ := strings.Cut(b.watcher.latest(pod).Status.ContainerStatuses[0].ContainerID, "://")
	neighbors, err := b.runtime.ListContainers(ctx, &runtimeapi.ContainerFilter{Id: id})
	if err != nil || len(neighbors) != 1 {
		return nil, nil, errors.Join(fmt.Errorf("cannot find the sandbox of pod %s", pod), err)
	}
	config, err := b.newSandboxConfig()
	if err != nil {
		return nil, nil, err
	}
	defer b.pauseKubelet()()
	ids, started, err := b.startBaseline(ctx, count, neighbors[0].PodSandboxId, config)
	if err != nil {
		// The containers are deleted with the pod.
		return nil, nil, err
	}
	stopped, err = b.stopBaseline(ctx, ids)
	for _, id := range ids {
		err = errors.Join(err, b.runtime.RemoveContainer(ctx, id))
	}
	return started, stopped, err
}

// stopBaseline lets the containers become idle, and measures the time that the container runtime
// alone needs to stop them concurrently.
func (b *benchmark) stopBaseline(ctx context.Context, ids []string) (sample, error) {
	if err := sleep(ctx, min(b.options.pause, time.Second)); err != nil {
		return nil, err
	}
	// Do not leave the kubelet paused for a whole grace period.
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	samples := make([]sample, len(ids))
	group, ctx := errgroup.WithContext(ctx)
	start := time.Now()
	for i, id := range ids {
		group.Go(func() error {
			if err := b.runtime.StopContainer(ctx, id, gracePeriodSeconds); err != nil {
				return fmt.Errorf("stop baseline container: %w", err)
			}
			returned := time.Now()
			status, err := b.containerStatus(ctx, id)
			if err != nil {
				return err
			}
			samples[i], err = newSample(opStopBaseline, start, map[milestone]time.Time{milestoneExited: fromNanoseconds(status.FinishedAt), milestoneStopReturned: returned})
			return err
		})
	}
	err := group.Wait()
	return slowest(samples), err
}

// runtimeCycles measures how many containers per second the container runtime alone can create,
// start, stop and remove when it is saturated. The result is an upper bound for any kubelet on this
// machine. The kubelet's PID must be known.
func (b *benchmark) runtimeCycles(ctx context.Context) (float64, error) {
	// The paused kubelet does not read its container events. Each cycle causes four events, and
	// containerd blocks after it has queued 100.
	const rounds, cyclesPerRound = 10, 20
	var total time.Duration
	for range rounds {
		// Let the kubelet read its events.
		if err := sleep(ctx, 200*time.Millisecond); err != nil {
			return 0, err
		}
		elapsed, err := b.timeCycles(ctx, cyclesPerRound)
		if err != nil {
			return 0, err
		}
		total += elapsed
	}
	return rounds * cyclesPerRound / total.Seconds(), nil
}

// timeCycles returns how long the container runtime needs to create, start, stop and remove count
// containers in a new sandbox, while the kubelet is paused.
func (b *benchmark) timeCycles(ctx context.Context, count int) (elapsed time.Duration, err error) {
	defer b.pauseKubelet()()
	sandbox, sandboxConfig, err := b.newSandbox(ctx)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, b.removeSandbox(context.WithoutCancel(ctx), sandbox)) }()

	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(2 * goruntime.NumCPU())
	start := time.Now()
	for i := range count {
		group.Go(func() error {
			id, _, err := b.createAndStart(groupCtx, time.Now(), fmt.Sprintf("c%d", i), sandbox, sandboxConfig)
			if err != nil {
				return err
			}
			if err := b.runtime.StopContainer(groupCtx, id, gracePeriodSeconds); err != nil {
				return fmt.Errorf("stop baseline container: %w", err)
			}
			if err := b.runtime.RemoveContainer(groupCtx, id); err != nil {
				return fmt.Errorf("remove baseline container: %w", err)
			}
			return nil
		})
	}
	err = group.Wait()
	return time.Since(start), err
}

// newSandbox runs a sandbox directly through the CRI, bypassing the kubelet.
func (b *benchmark) newSandbox(ctx context.Context) (string, *runtimeapi.PodSandboxConfig, error) {
	config, err := b.newSandboxConfig()
	if err != nil {
		return "", nil, err
	}
	sandbox, err := b.runtime.RunPodSandbox(ctx, config, "")
	if err != nil {
		return "", nil, fmt.Errorf("run baseline sandbox: %w", err)
	}
	return sandbox, config, nil
}

func (b *benchmark) newSandboxConfig() (*runtimeapi.PodSandboxConfig, error) {
	name := b.newName("baseline")
	logDirectory := filepath.Join(b.scratch, name)
	return &runtimeapi.PodSandboxConfig{
		Metadata:     &runtimeapi.PodSandboxMetadata{Name: name, Namespace: b.namespace, Uid: name},
		Labels:       map[string]string{runLabel: b.namespace},
		LogDirectory: logDirectory,
		Linux:        &runtimeapi.LinuxPodSandboxConfig{CgroupParent: b.options.cgroupParent},
	}, os.Mkdir(logDirectory, 0o755)
}

// pauseKubelet suspends the kubelet process until resume is called. It does nothing if the
// kubelet's PID is unknown.
func (b *benchmark) pauseKubelet() (resume func()) {
	pid, known := b.options.pids["kubelet"]
	// Avoid the syscall package, because upstream also builds its tests for Windows.
	signal := func(name string) error { return exec.Command("kill", "-"+name, strconv.Itoa(pid)).Run() }
	if !known || signal("STOP") != nil {
		return func() {}
	}
	return func() { _ = signal("CONT") }
}

// isSandboxStopped returns true if the sandbox is not ready or its status cannot be read.
func (b *benchmark) isSandboxStopped(ctx context.Context, sandbox string) bool {
	status, err := b.runtime.PodSandboxStatus(ctx, sandbox, false)
	return err != nil || status.GetStatus().GetState() != runtimeapi.PodSandboxState_SANDBOX_READY
}

func (b *benchmark) createAndStart(ctx context.Context, start time.Time, name, sandbox string, sandboxConfig *runtimeapi.PodSandboxConfig) (id string, s sample, err error) {
	ctx, cancel := b.withTimeout(ctx)
	defer cancel()
	config := &runtimeapi.ContainerConfig{
		Metadata: &runtimeapi.ContainerMetadata{Name: name},
		Image:    &runtimeapi.ImageSpec{Image: b.options.image, UserSpecifiedImage: b.options.image},
		Command:  printTimeAndSleep,
		LogPath:  name + ".log",
		Linux: &runtimeapi.LinuxContainerConfig{
			Resources: &runtimeapi.LinuxContainerResources{CpuShares: cpuShares},
			SecurityContext: &runtimeapi.LinuxContainerSecurityContext{
				NamespaceOptions: &runtimeapi.NamespaceOption{Pid: runtimeapi.NamespaceMode_CONTAINER},
			},
		},
	}
	id, err = b.runtime.CreateContainer(ctx, sandbox, config, sandboxConfig)
	if err != nil {
		return "", nil, fmt.Errorf("create baseline container: %w", err)
	}
	if err := b.runtime.StartContainer(ctx, id); err != nil {
		return "", nil, fmt.Errorf("start baseline container: %w", err)
	}
	reached, err := b.runtimeMilestones(ctx, id)
	if err != nil {
		return "", nil, err
	}
	s, err = newSample(opBaseline, start, reached)
	return id, s, err
}

// runtimeMilestones returns the start milestones that come from the container runtime and from the
// container's log.
func (b *benchmark) runtimeMilestones(ctx context.Context, id string) (map[milestone]time.Time, error) {
	status, err := b.containerStatus(ctx, id)
	if err != nil {
		return nil, err
	}
	first, err := firstInstruction(ctx, status.LogPath)
	if err != nil {
		return nil, err
	}
	return map[milestone]time.Time{
		milestoneCreated:          fromNanoseconds(status.CreatedAt),
		milestoneStarted:          fromNanoseconds(status.StartedAt),
		milestoneFirstInstruction: first,
	}, nil
}

// containerStatus returns the CRI status of a container. The ID may have a runtime prefix, as in
// the pod status.
func (b *benchmark) containerStatus(ctx context.Context, id string) (*runtimeapi.ContainerStatus, error) {
	if _, withoutPrefix, ok := strings.Cut(id, "://"); ok {
		id = withoutPrefix
	}
	response, err := b.runtime.ContainerStatus(ctx, id, false)
	if err != nil {
		return nil, fmt.Errorf("get the status of container %s from the container runtime: %w", id, err)
	}
	return response.GetStatus(), nil
}

// fromNanoseconds converts a CRI timestamp, in which 0 means unknown.
func fromNanoseconds(ns int64) time.Time {
	if ns == 0 {
		return time.Time{}
	}
	return time.Unix(0, ns)
}

// removeSandbox stops and removes a sandbox. It retries, because the calls can fail if the kubelet
// is stopping the same sandbox.
func (b *benchmark) removeSandbox(ctx context.Context, id string) error {
	ctx, cancel := b.withTimeout(ctx)
	defer cancel()
	return retry.OnError(wait.Backoff{Steps: 5, Duration: 100 * time.Millisecond, Factor: 2}, func(error) bool { return ctx.Err() == nil }, func() error {
		if err := b.runtime.StopPodSandbox(ctx, id); err != nil {
			return fmt.Errorf("stop sandbox %s: %w", id, err)
		}
		if err := b.runtime.RemovePodSandbox(ctx, id); err != nil {
			return fmt.Errorf("remove sandbox %s: %w", id, err)
		}
		return nil
	})
}

// removeSandboxes removes all sandboxes of this run.
func (b *benchmark) removeSandboxes(ctx context.Context) error {
	return b.removeMatchingSandboxes(ctx, &runtimeapi.PodSandboxFilter{LabelSelector: map[string]string{runLabel: b.namespace}})
}

func (b *benchmark) removeMatchingSandboxes(ctx context.Context, filter *runtimeapi.PodSandboxFilter) error {
	sandboxes, err := b.runtime.ListPodSandbox(ctx, filter)
	if err != nil {
		return fmt.Errorf("list the sandboxes of this run: %w", err)
	}
	for _, sandbox := range sandboxes {
		if err := b.removeSandbox(ctx, sandbox.Id); err != nil {
			return err
		}
	}
	return nil
}

// removeCgroups removes the parent cgroup of the baseline sandboxes if it is empty. Container
// runtimes create this cgroup but do not remove it.
func (b *benchmark) removeCgroups() {
	if b.options.cgroupParent == "" {
		return
	}
	for _, pattern := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/*"} {
		paths, _ := filepath.Glob(filepath.Join(pattern, b.options.cgroupParent))
		for _, path := range paths {
			_ = os.Remove(path)
		}
	}
}
