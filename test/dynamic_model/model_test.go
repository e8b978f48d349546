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

// Package dynamicmodel tests the parts of Dynamic Containers that need real components: the
// containerd shim, signals and hooks as a container observes them, restarts of processes,
// EndpointSlices, pods/allocated over HTTP, and the files and cgroups that a deleted pod leaves on
// the node. The test runs random sequences of steps on a cluster, and compares the outcome with a
// model of the pod. See hack/test-model.sh.
//
// Checks of kubelet logic belong in test/dynamic_sim, which is deterministic and much faster.
package dynamicmodel

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	seed     = flag.Uint64("seed", 1, "Seed of the first sequence. Each later sequence increments the seed by one.")
	duration = flag.Duration("duration", 3*time.Minute, "How long to keep starting new sequences.")
	replay   = flag.String("replay", "", "Run only the steps in this file, which a failed run wrote.")
)

// step is one action. All of its random choices derive from its own seed, so it can be replayed
// without the preceding steps.
type step struct {
	action string
	seed   uint64
}

func (s step) String() string {
	return fmt.Sprintf("%s %d", s.action, s.seed)
}

// generateSteps returns every action once, in random order. Steps are slow, so a run is too short
// to cover all actions by chance.
func generateSteps(seed uint64) []step {
	r := rand.New(rand.NewPCG(seed, 0))
	var steps []step
	for _, name := range slices.Sorted(maps.Keys(actions)) {
		steps = append(steps, step{name, r.Uint64N(1e6)})
	}
	r.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	return steps
}

func readSteps(file string) ([]step, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var steps []step
	for line := range strings.Lines(string(data)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		var s step
		if _, err := fmt.Sscan(line, &s.action, &s.seed); err != nil || actions[s.action] == nil {
			return nil, fmt.Errorf("%s: invalid step %q (%v)", file, line, err)
		}
		steps = append(steps, s)
	}
	return steps, nil
}

// writeSteps writes the steps in the format that -replay reads.
func writeSteps(file string, steps []step, violation error) error {
	lines := []string{"# " + strings.ReplaceAll(violation.Error(), "\n", "\n# ")}
	for _, s := range steps {
		lines = append(lines, s.String())
	}
	return os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644)
}

// runSequence runs the steps against a new pod, deletes the pod, and returns the first violation.
func runSequence(c *cluster, steps []step) (violation error) {
	p, err := newPod(c)
	if err != nil {
		return err
	}
	defer func() {
		if violation != nil {
			p.logViolation(violation)
		}
	}()
	if err := p.waitForConvergence(); err != nil {
		return err
	}
	for _, s := range steps {
		p.log("STEP %v", s)
		if err := actions[s.action](p, rand.New(rand.NewPCG(s.seed, 0))); err != nil {
			return fmt.Errorf("%v: %w", s, err)
		}
	}
	return p.deleteDuringRemoval()
}

// TestSequences runs sequences of steps until -duration expires or a sequence finds a violation.
func TestSequences(t *testing.T) {
	cluster := newCluster(t)
	run := func(t *testing.T, file string, steps []step) {
		if violation := runSequence(cluster, steps); violation != nil {
			t.Errorf("VIOLATION: %v", violation)
			t.Logf("steps (saved to %s for -replay): %q", file, steps)
			if err := writeSteps(file, steps, violation); err != nil {
				t.Error(err)
			}
		}
	}
	if *replay != "" {
		steps, err := readSteps(*replay)
		if err != nil {
			t.Fatal(err)
		}
		run(t, "replay.steps", steps)
		return
	}
	sequences, start := 0, time.Now()
	for ; !t.Failed() && (sequences == 0 || time.Since(start) < *duration); sequences++ {
		n := *seed + uint64(sequences)
		t.Run(fmt.Sprint("seed=", n), func(t *testing.T) { run(t, fmt.Sprintf("seed-%d.steps", n), generateSteps(n)) })
	}
	t.Logf("%d sequences, %d steps in %v", sequences, sequences*len(actions), time.Since(start).Round(time.Second))
}
