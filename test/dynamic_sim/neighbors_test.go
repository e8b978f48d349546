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
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	oteltrace "go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/podcontainers"
)

// G7 compares two runs of a trace, with and without its additions and removals. Each other step has
// a period of its own, in which the pod's original containers must get the same calls and reach the
// same statuses in both runs. The pod must also reach the same phase and conditions.

const (
	// neighborPeriod covers the longest backoff that stepsPerNeighborTrace restarts can cause. All
	// periods together are shorter than the 10 minutes after which the kubelet resets a backoff.
	neighborPeriod = 130 * time.Second
	// A call may take backoffJitter times as long as without additions, plus relistDelay.
	backoffJitter  = 1.5
	relistDelay    = 4 * time.Second
	initialBackoff = 10 * time.Second
)

// observation is a call for an original container, or a field of its status.
type observation struct {
	Detail string
	// After is the time from the step, or from the probe that the step caused to fail, to a call.
	After time.Duration
	// HasExitedAttempt is true for a stop if the runtime still has an earlier attempt. Only then does
	// the restart double the backoff. In any pod, that depends on the timing of a relist.
	HasExitedAttempt bool
	// SidecarTimeout is the timeout of a sidecar's stop, in seconds. Detail omits it.
	SidecarTimeout int
	// TemporaryWait is how long that stop may have waited for temporary containers, which is an
	// exception of G7. After omits it.
	TemporaryWait time.Duration
	// IsRenumbered is true for a sidecar that the kubelet has tried to restart in a dead sandbox. In
	// any pod, the sidecar is then in backoff while its old attempts are deleted, and starts from 0.
	IsRenumbered bool
}

var attemptNumber = regexp.MustCompile(`attempt=\d+`)

// matches returns true if both runs have made the same call, or reached the same status. In any
// pod, the kubelet subtracts a sidecar's wait for the other containers from its timeout in whole
// seconds. One millisecond of latency can therefore change that timeout by one second. A
// wait for temporary containers can lengthen the timeout, but never shortens it. other is from the
// run without additions.
func (o observation) matches(other observation) bool {
	if o.IsRenumbered || other.IsRenumbered {
		o.Detail, other.Detail = attemptNumber.ReplaceAllString(o.Detail, ""), attemptNumber.ReplaceAllString(other.Detail, "")
	}
	extra := time.Duration(o.SidecarTimeout-other.SidecarTimeout) * time.Second
	// The kubelet rounds the extension up to seconds.
	extension := (o.TemporaryWait + time.Second - 1).Truncate(time.Second)
	return o.Detail == other.Detail && extra >= -time.Second && extra <= time.Second+extension
}

// deadline returns the latest time for the same call in a run whose backoff has doubled more often.
// The first doubling turns no backoff into initialBackoff.
func (o observation) deadline(doublings int) time.Duration {
	after := (o.After+initialBackoff)<<doublings - initialBackoff
	return time.Duration(backoffJitter*float64(after)) + relistDelay
}

// kind returns the method of a call, or the name of a field.
func (o observation) kind() string {
	word, _, _ := strings.Cut(o.Detail, " ")
	name, _, _ := strings.Cut(word, "=")
	return name
}

func (o observation) String() string {
	if o.SidecarTimeout > 0 {
		return fmt.Sprintf("%s timeout=%ds", o.Detail, o.SidecarTimeout)
	}
	return o.Detail
}

// isAdditionOrRemoval returns true for the steps that the baseline of a neighbor trace omits.
func (s step) isAdditionOrRemoval() bool {
	return s.Op == "add" || s.isRemoval()
}

func (s step) isRemoval() bool {
	return s.Op == "remove" || s.Op == "swap"
}

// runNeighborStep applies a step of a neighbor trace.
func (w *world) runNeighborStep(s step) {
	if s.isAdditionOrRemoval() {
		switch {
		case w.options.Baseline:
		case s.Delay > 0:
			w.after(s.Delay, func() { w.apply(s) })
		default:
			w.apply(s)
		}
		w.advance(s.For)
		return
	}
	k := w.checker
	k.causeAt = time.Now()
	k.observed = map[string][]observation{}
	w.apply(s)
	w.advance(neighborPeriod)
	for _, p := range k.pods {
		k.observed[p.name] = observePod(p)
		if p.gone {
			continue
		}
		for _, status := range containerStatuses(p.pod) {
			if findSpec(p.pod, newSpecID(status.Name, 0)) == nil {
				continue
			}
			// The last state depends on which exited containers were deleted.
			status.LastTerminationState = v1.ContainerState{}
			// After a sandbox replacement, upstream's restart count of a sidecar depends on whether a status
			// has shown its exit. The calls have the attempt number.
			if p.sandboxes > 1 && podcontainers.Find(p.pod.Spec.InitContainers, status.Name) != nil {
				status.RestartCount = 0
			}
			fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&status)
			must(err)
			for _, line := range flatten("status", fields) {
				k.observed[status.Name] = append(k.observed[status.Name], observation{Detail: line})
			}
		}
	}
	w.result.Neighbors = append(w.result.Neighbors, k.observed)
	k.observed = nil
}

// observePod returns the pod's phase and conditions.
func observePod(p *podHistory) []observation {
	if p.gone {
		return []observation{{Detail: "no pod"}}
	}
	status := &p.pod.Status
	observations := []observation{{Detail: fmt.Sprintf("phase=%s reason=%q", status.Phase, status.Reason)}}
	for _, c := range status.Conditions {
		if c.Type != v1.DynamicallyUpdated {
			observations = append(observations, observation{Detail: fmt.Sprintf("%s=%s reason=%q message=%q", c.Type, c.Status, c.Reason, c.Message)})
		}
	}
	return observations
}

// observeNeighbor records a call, if it starts, stops or resizes an original container.
func (k *checker) observeNeighbor(c *call) {
	id := c.subject
	if c.container != nil {
		id = c.container.script.name
	}
	name, isOriginal := strings.CutSuffix(id, newSpecID("", 0))
	// A relist is not atomic, so in any pod it can show a ready sandbox that has died. The runtime
	// then rejects the call, and only the next one counts.
	isRejected := c.method == "CreateContainer" && k.w.runtime.readySandbox(c.pod) == nil
	if isRejected && podcontainers.Find(k.pods[c.pod].pod.Spec.InitContainers, name) != nil {
		k.renumbered = append(k.renumbered, name)
	}
	if k.observed == nil || !isOriginal {
		return
	}
	if isRejected || c.method == "RemoveContainer" {
		return
	}
	// See docs/reference/guarantees.md#status. Stopping a container that has died with its sandbox has
	// no effect.
	diedWithSandbox := c.container != nil && c.container.hasExited() && !c.container.sandbox.isReady()
	if c.isStop() && diedWithSandbox {
		return
	}
	o := observation{Detail: fmt.Sprintf("%s %s %s", c.method, c.subject, c.argument), After: time.Since(k.causeAt), IsRenumbered: slices.Contains(k.renumbered, name)}
	o.HasExitedAttempt = c.method == "StopContainer" && slices.ContainsFunc(k.w.runtime.containers, func(other *container) bool {
		return other != c.container && other.name() == name && !other.isRunning()
	})
	if c.method == "StopContainer" && podcontainers.Find(k.pods[c.pod].pod.Spec.InitContainers, name) != nil {
		o.Detail = c.method + " " + c.subject
		_, err := fmt.Sscanf(c.argument, "timeout=%ds", &o.SidecarTimeout)
		must(err)
		o.TemporaryWait = k.waitForTemporary(k.pods[c.pod])
		o.After -= o.TemporaryWait
	}
	k.observed[name] = append(k.observed[name], o)
}

// waitForTemporary returns the longest stop of a temporary container in this step, if the pod is
// terminating.
func (k *checker) waitForTemporary(p *podHistory) (wait time.Duration) {
	for _, s := range p.specs {
		if a := s.last(); a != nil && temporaryValue(s.Container) != "" && k.mayBeTerminating(p) {
			wait = max(wait, a.stopTimeSince(k.causeAt))
		}
	}
	return wait
}

// compareNeighbors returns the first difference between the runs of a neighbor trace.
func compareNeighbors(t trace, disturbed, baseline []map[string][]observation) []violation {
	steps := slices.DeleteFunc(slices.Clone(t.Steps), step.isAdditionOrRemoval)
	// extraDoublings counts how often each container's backoff has doubled only with additions.
	extraDoublings := map[string]int{}
	for i := range min(len(disturbed), len(baseline)) {
		for _, name := range sets.List(sets.KeySet(disturbed[i]).Union(sets.KeySet(baseline[i]))) {
			got := append(disturbed[i][name], observation{Detail: "nothing"})
			want := append(baseline[i][name], observation{Detail: "nothing"})
			doublings := 0
			for j := range min(len(got), len(want)) {
				if got[j].HasExitedAttempt && !want[j].HasExitedAttempt {
					extraDoublings[name]++
				}
				// The backoff delays only the start and the calls after it.
				if strings.HasPrefix(got[j].Detail, "CreateContainer") {
					doublings = extraDoublings[name]
				}
				rule := "G7/NeighborDiffers"
				if got[j].matches(want[j]) {
					if got[j].After <= want[j].deadline(doublings) {
						continue
					}
					rule = "G7/NeighborLate"
				}
				message := fmt.Sprintf("after step %v, %s has [%s] after %v with additions and removals, and [%s] after %v without", steps[i], name,
					got[j], got[j].After.Round(time.Millisecond), want[j], want[j].After.Round(time.Millisecond))
				kind := fmt.Sprintf("%s after %s: %s instead of %s", name, steps[i].Op, got[j].kind(), want[j].kind())
				return []violation{{Rule: rule, Pod: steps[i].Pod, Message: message, Kind: kind}}
			}
		}
	}
	return nil
}

// podSynced returns true if the syncs of the pod are in a loop.
func (k *checker) podSynced(name string) bool {
	k.checkCallRate(&call{method: "SyncPod", pod: name, subject: name})
	_, isLooping := k.w.result.violation(hotLoop)
	return isLooping
}

// syncTracing reports the syncs of one kubelet to the checker.
type syncTracing struct {
	noop.TracerProvider
	w          *world
	connection context.Context
}

type syncTracer struct {
	noop.Tracer
	tracing syncTracing
}

func (t syncTracing) Tracer(string, ...oteltrace.TracerOption) oteltrace.Tracer {
	return syncTracer{tracing: t}
}

func (t syncTracer) Start(ctx context.Context, name string, options ...oteltrace.SpanStartOption) (context.Context, oteltrace.Span) {
	if w := t.tracing.w; name == "syncPod" {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.meter.count(syncs)
		// The first attribute is the pod's UID, which is also its name.
		config := oteltrace.NewSpanStartConfig(options...)
		if t.tracing.connection.Err() != nil || w.checker.podSynced(config.Attributes()[0].Value.AsString()) {
			// A loop of syncs without calls would stop virtual time.
			w.advance(time.Second)
		}
	}
	return t.Tracer.Start(ctx, name, options...)
}

// TestDifferences checks that each documented difference between a dynamic and a plain pod still
// exists. The generator avoids these cases.
func TestDifferences(t *testing.T) {
	paths, err := filepath.Glob("testdata/differences/*.yaml")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	s := newSimulator()
	defer s.stop()
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			trace, err := readTrace(path)
			require.NoError(t, err)
			v, violated := s.findViolation(trace)
			require.True(t, violated, "the difference is gone; delete it from the generator and from guarantees.md")
			t.Log(v.Message)
		})
	}
}
