//go:build linux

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

package dynamicsim

import (
	"context"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// latencies are the longest durations of the calls that are scheduled by the seed, on an idle node.
// They exclude the time that a hook, a pull or a grace period takes.
var latencies = map[string]time.Duration{
	"RunPodSandbox":            300 * time.Millisecond,
	"StopPodSandbox":           200 * time.Millisecond,
	"RemovePodSandbox":         30 * time.Millisecond,
	"ListPodSandbox":           3 * time.Millisecond,
	"PodSandboxStatus":         3 * time.Millisecond,
	"CreateContainer":          40 * time.Millisecond,
	"StartContainer":           100 * time.Millisecond,
	"StopContainer":            50 * time.Millisecond,
	"RemoveContainer":          20 * time.Millisecond,
	"UpdateContainerResources": 20 * time.Millisecond,
	"ListContainers":           3 * time.Millisecond,
	"ContainerStatus":          3 * time.Millisecond,
	"ListContainerStats":       time.Millisecond,
	"ImageStatus":              3 * time.Millisecond,
	"PullImage":                50 * time.Millisecond,
	// ExecSync calls are named after their purpose.
	postStart: 40 * time.Millisecond,
	preStop:   40 * time.Millisecond,
	startup:   40 * time.Millisecond,
	liveness:  40 * time.Millisecond,
	readiness: 40 * time.Millisecond,
	// These are calls to the API server.
	"GetPod":      10 * time.Millisecond,
	"PatchStatus": 20 * time.Millisecond,
	"DeletePod":   20 * time.Millisecond,
	"WatchPods":   20 * time.Millisecond,
}

// maxLatency limits the latency on a busy node, so that a sync takes much less than promptBound.
const maxLatency = 300 * time.Millisecond

// mutatingCalls are the CRI calls that change a pod.
var mutatingCalls = []string{
	"RunPodSandbox", "StopPodSandbox", "RemovePodSandbox", "PullImage", "CreateContainer", "StartContainer",
	postStart, "UpdateContainerResources", preStop, "StopContainer", "RemoveContainer",
}

var errUnavailable = status.Error(codes.Unavailable, "connection refused")

// call is a request from the kubelet to the container runtime or the API server.
type call struct {
	method string
	pod    string
	// subject names the container, sandbox or image in a way that is the same in every run.
	subject string
	// argument is the part of the request that G1 compares.
	argument string
	// container is the runtime container, if it exists.
	container *container
	began     time.Time
	// waiting is true once the call only waits for a process or a registry.
	waiting bool

	w   *world
	ctx context.Context
	// client and server are done when the process at that end of the connection has crashed.
	client, server context.Context
}

func (c *call) isMutating() bool {
	return slices.Contains(mutatingCalls, c.method)
}

func (c *call) isStop() bool {
	return c.method == preStop || c.method == "StopContainer"
}

// fault makes all calls of one method misbehave for some time.
type fault struct {
	// op is "fail", "loseResponse" or "stall".
	op    string
	until time.Time
}

// latency returns how long a call takes before and after its effect. The result depends on the seed
// and the call, but not on earlier calls, so that removing a step from a trace changes little else.
// It has nanosecond resolution, so concurrent calls take effect one at a time, in the same order in
// every run, and the kubelet is idle in between.
func (w *world) latency(method, subject string) (before, after time.Duration) {
	// In each trace, some methods are much slower than the others, as on a busy node.
	longest := latencies[method]
	if w.hash(method)%3 == 0 && !w.options.Costs {
		longest = min(30*longest, maxLatency)
	}
	half := uint64(longest / 2)
	return 1 + time.Duration(w.hash(method, subject, "before")%half), 1 + time.Duration(w.hash(method, subject, "after")%half)
}

// hash returns a random number that depends only on the seed and the keys.
func (w *world) hash(keys ...string) uint64 {
	hash := fnv.New64a()
	for _, key := range keys {
		_, _ = hash.Write([]byte(key))
	}
	return rand.NewPCG(w.trace.Seed, hash.Sum64()).Uint64()
}

// err returns an error if the call cannot continue.
func (c *call) err() error {
	if c.client.Err() != nil || c.server.Err() != nil {
		return errUnavailable
	}
	return status.FromContextError(c.ctx.Err()).Err()
}

// serve runs effect as the call c, with the call's latency and any injected fault. The caller must
// hold w.mu.
func (w *world) serve(ctx context.Context, c *call, effect func() error) (err error) {
	c.w = w
	c.ctx = ctx
	c.began = time.Now()
	if a := w.checker.attempts[c.container]; a != nil && c.isStop() && a.stopCalledAt.IsZero() {
		a.stopCalledAt = c.began
	}
	if err := c.err(); err != nil {
		return err
	}
	// Each attempt to start a container begins with ImageStatus.
	if c.isMutating() || c.method == "ImageStatus" {
		w.checker.checkCallRate(c)
	}
	if c.isMutating() {
		w.calls = append(w.calls, c)
		w.checker.callBegan(c)
		defer func() {
			w.calls = slices.DeleteFunc(w.calls, func(other *call) bool { return other == c })
			w.checker.callReturned(c, err)
		}()
	}

	before, after := w.latency(c.method, c.pod+c.subject)
	fault := w.faults[c.method]
	if remaining := time.Until(fault.until); remaining <= 0 || (w.inspectsTerminalPod(c) && w.checker.allows(failedInspection)) {
		fault.op = ""
	} else if fault.op == "stall" {
		before += remaining
	}
	if fault.op != "" {
		w.checker.disrupted(before + after)
	}
	if err := c.sleep(before, nil); err != nil {
		return err
	}
	if fault.op == "fail" {
		return errUnavailable
	}
	if c.isMutating() {
		w.checker.observeAllocations()
	}
	result := effect()
	if err := c.sleep(after, nil); err != nil {
		return err
	}
	if fault.op == "loseResponse" {
		return errUnavailable
	}
	return result
}

// inspectsTerminalPod returns true for a status request about a terminal pod.
func (w *world) inspectsTerminalPod(c *call) bool {
	if c.method != "PodSandboxStatus" && c.method != "ContainerStatus" {
		return false
	}
	name, _, _ := strings.Cut(c.subject, ".")
	pod := w.api.pods[name]
	return pod != nil && podutil.IsPodTerminal(pod)
}

// sleep releases w.mu until the duration has passed or done is closed. It returns an error if the
// call is canceled.
func (c *call) sleep(duration time.Duration, done <-chan struct{}) error {
	c.w.mu.Unlock()
	defer c.w.mu.Lock()
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-done:
	case <-c.ctx.Done():
	case <-c.client.Done():
	case <-c.server.Done():
	}
	return c.err()
}

// wait is like sleep, but the runtime is not busy with the call in the meantime.
func (c *call) wait(duration time.Duration, done <-chan struct{}) error {
	c.waiting = true
	return c.sleep(duration, done)
}
