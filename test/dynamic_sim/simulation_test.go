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

// Package dynamicsim runs the real kubelet on virtual time, against an in-memory container runtime
// and API server, and checks the guarantees of Dynamic Containers. See README.md.
package dynamicsim

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

var (
	firstSeed = flag.Uint64("seed", 1, "Seed of the first trace. Each later trace increments the seed by one.")
	duration  = flag.Duration("duration", 0, "How long to run new seeds. By default, a fixed number of seeds runs.")
	replay    = flag.String("replay", "", "Run only the trace in this file, and print its timeline.")
	kubeletV  = flag.Int("kubelet-v", 0, "With -replay, add the kubelet's log at this verbosity to the timeline.")
	outputDir = flag.String("output-dir", os.TempDir(), "Directory for the shrunk traces of new violations.")

	upstreamBinary = flag.String("upstream", "", "This test binary, built with the unpatched kubelet. G1 is not checked without it.")
)

const (
	// fixedSeeds is the number of seeds that run without -duration.
	fixedSeeds = 250
	// loggedSeeds is how many seeds are logged for each rule. Several bugs can violate the same rule.
	loggedSeeds = 10
	// replays is how often a shrunk trace runs, to find out whether it is deterministic.
	replays = 20
	// regressions has the traces of bugs that are fixed.
	regressions     = "testdata/regressions/*.yaml"
	violationSource = "VIOLATION"
)

// finding summarizes the violations of one rule.
type finding struct {
	firstSeed uint64
	message   string
	kind      string
	foundIn   time.Duration
	seeds     int
}

// TestSimulation runs random traces. It fails if one violates a rule, unless that is inherited.
func TestSimulation(t *testing.T) {
	if dir := os.Getenv(workerEnv); dir != "" {
		serveRequests(t, dir)
		return
	}
	if *replay != "" {
		replayTrace(t, *replay)
		return
	}
	findings := search(t)
	for _, rule := range slices.Sorted(maps.Keys(findings)) {
		f := findings[rule]
		t.Errorf("%-32s seeds: %4d, first: %d after %v: %s", rule, f.seeds, f.firstSeed, f.foundIn.Round(100*time.Millisecond), f.message)
		t.Run(rule, func(t *testing.T) {
			t.Parallel()
			t.Logf("shrinking the trace for up to %v", shrinkTimeout)
			t.Error(shrinkAndSave(rule, f.kind, generate(f.firstSeed)))
		})
	}
}

// TestRegressions fails if the trace of a fixed bug or of 'make demo-sim' violates any rule.
func TestRegressions(t *testing.T) {
	paths, err := filepath.Glob(regressions)
	if len(paths) == 0 {
		t.Fatalf("no traces in %s: %v", regressions, err)
	}
	s := newSimulator()
	defer s.stop()
	for _, path := range append(paths, "testdata/demo.yaml") {
		t.Run(filepath.Base(path), func(t *testing.T) {
			trace, err := readTrace(path)
			if err != nil {
				t.Fatal(err)
			}
			for _, v := range s.run(trace, options{}).Violations {
				t.Errorf("%s: %s", v.Rule, v.Message)
			}
		})
	}
}

// search runs seeds on all CPUs, and returns the findings by rule.
func search(t *testing.T) map[string]*finding {
	began := time.Now()
	workers := runtime.GOMAXPROCS(0)
	var (
		mu                sync.Mutex
		wg                sync.WaitGroup
		seeds, operations int
		inherited         int
		findings          = map[string]*finding{}
		loggedAt          = began
	)
	isDone := func() bool {
		if *duration == 0 {
			return seeds == fixedSeeds
		}
		return time.Since(began) > *duration
	}
	next := func() (seed uint64, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		if isDone() {
			return 0, false
		}
		if time.Since(loggedAt) > 20*time.Second {
			t.Logf("%d seeds so far violate %d rules", seeds, len(findings))
			loggedAt = time.Now()
		}
		seeds++
		return *firstSeed + uint64(seeds-1), true
	}
	record := func(seed uint64, v violation, isInherited bool) {
		mu.Lock()
		defer mu.Unlock()
		if isInherited {
			inherited++
			t.Logf("seed %d inherits %s from the unpatched kubelet: %s", seed, v.Rule, v.Message)
			return
		}
		if findings[v.Rule] == nil {
			findings[v.Rule] = &finding{firstSeed: seed, message: v.Message, kind: v.Kind, foundIn: time.Since(began)}
		}
		findings[v.Rule].seeds++
		if findings[v.Rule].seeds <= loggedSeeds {
			t.Logf("seed %d violates %s: %s", seed, v.Rule, v.Message)
		}
	}
	for range workers {
		wg.Go(func() {
			s := newSimulator()
			defer s.stop()
			for seed, ok := next(); ok; seed, ok = next() {
				trace := generate(seed)
				r := s.run(trace, options{})
				for _, v := range r.Violations {
					record(seed, v, s.isInherited(trace, r, v))
				}
				mu.Lock()
				operations += r.Operations
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	elapsed := time.Since(began)
	t.Logf("seeds %d to %d, %d accepted user operations in %v on %d CPUs: %.0f operations per second per CPU",
		*firstSeed, *firstSeed+uint64(seeds-1), operations, elapsed.Round(time.Second), workers, float64(operations)/elapsed.Seconds()/float64(workers))
	t.Logf("%d violations were inherited", inherited)
	if operations == 0 {
		t.Error("no user operation ran")
	}
	return findings
}

// shrinkAndSave saves a small trace that violates the rule in the same way, and returns a report.
func shrinkAndSave(rule, kind string, original trace) string {
	s := newSimulator()
	defer s.stop()
	shrunk := shrink(original, func(candidate trace) bool {
		return s.counts(candidate, rule, kind)
	})
	shrunk.Violation = rule
	path := filepath.Join(*outputDir, strings.ReplaceAll(rule, "/", "-")+".yaml")
	must(os.WriteFile(path, []byte(shrunk.String()), 0o644))

	timeline := ""
	reproduced := 0
	for range replays {
		r := s.run(shrunk, options{Timeline: true, StopAt: rule})
		if _, violated := r.violation(rule); violated {
			timeline = describe(r, rule)
			reproduced++
		}
	}
	command := "make test-sim FLAGS=-replay=" + path
	if rule == dataRace {
		command += " KUBE_RACE=-race"
	}
	return fmt.Sprintf("shrunk from %d to %d steps, which violate the rule in %d of %d runs:\n\n%s\n%s\nReplay with: %s",
		len(original.Steps), len(shrunk.Steps), reproduced, replays, shrunk, timeline, command)
}

// replayTrace prints the timeline of a trace, and fails the test for each violation.
func replayTrace(t *testing.T, path string) {
	trace, err := readTrace(path)
	if err != nil {
		t.Fatal(err)
	}
	if trace.Upstream && *upstreamBinary == "" {
		t.Fatalf("%s: upstream: requires the flag -upstream; use hack/testing/sim.sh", path)
	}
	s := newSimulator()
	defer s.stop()
	r := s.run(trace, options{Timeline: true, KubeletVerbosity: *kubeletV})
	t.Logf("timeline of %s:\n%s", path, describe(r, trace.Violation))
	for _, v := range r.Violations {
		t.Errorf("%s: %s", v.Rule, v.Message)
	}
}

// describe returns the timeline. If the rule was violated, it is limited to the affected pod, and
// ends with the violation.
func describe(r result, rule string) string {
	var out strings.Builder
	v, violated := r.violation(rule)
	isOfOtherPod := func(e event) bool { return v.Pod != "" && e.Pod != "" && e.Pod != v.Pod }
	if slices.ContainsFunc(r.Timeline, isOfOtherPod) {
		fmt.Fprintf(&out, "Of pods other than %s, only user operations are shown.\n", v.Pod)
	}
	for _, e := range r.Timeline {
		if !isOfOtherPod(e) || e.Source == "user" {
			fmt.Fprintf(&out, "%9.3fs  %-9s %s\n", e.At.Seconds(), e.Source, strings.TrimSpace(e.Detail))
		}
		if e.Source == violationSource && strings.HasPrefix(e.Detail, rule+":") {
			return out.String()
		}
	}
	if violated {
		fmt.Fprintf(&out, "%12s%s %s: %s\n", "", violationSource, rule, v.Message)
	}
	return out.String()
}
