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

// Package dynamicmodel is a model-based test for Dynamic Containers. It runs random sequences of
// pod updates and injected failures on a real cluster. It compares the state that the API server,
// the kubelet, the container runtime and the containers report with a model of the feature. See
// hack/test-model.sh.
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
	steps    = flag.Int("steps", 15, "Number of steps in a sequence.")
	pods     = flag.Int("pods", 2, "Number of pods in a sequence.")
	replay   = flag.String("replay", "", "Run only the steps in this file, which a failed run wrote.")
	shrink   = flag.Duration("shrink", 0, "How long to search for a shorter failing sequence after a violation.")
)

// step is one action on one pod. All of its random choices derive from its own seed, so it can be
// replayed without the preceding steps.
type step struct {
	action string
	pod    int
	seed   uint64
}

func (s step) String() string {
	return fmt.Sprintf("%s %d %d", s.action, s.pod, s.seed)
}

func generateSteps(seed uint64) []step {
	r := rand.New(rand.NewPCG(seed, 0))
	var names []string
	for _, name := range slices.Sorted(maps.Keys(actions)) {
		names = append(names, slices.Repeat([]string{name}, max(weights[name], 1))...)
	}
	generated := make([]step, *steps)
	for i := range generated {
		generated[i] = step{names[r.IntN(len(names))], r.IntN(*pods), r.Uint64N(1e6)}
	}
	return generated
}

func readSteps(file string) ([]step, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var read []step
	for line := range strings.Lines(string(data)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		var s step
		if _, err := fmt.Sscan(line, &s.action, &s.pod, &s.seed); err != nil || actions[s.action] == nil || s.pod >= *pods {
			return nil, fmt.Errorf("%s: invalid step %q (%v)", file, line, err)
		}
		read = append(read, s)
	}
	return read, nil
}

// writeSteps writes the steps in the format that -replay reads.
func writeSteps(file string, steps []step, violation error) error {
	lines := []string{"# " + strings.ReplaceAll(violation.Error(), "\n", "\n# ")}
	for _, s := range steps {
		lines = append(lines, s.String())
	}
	return os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644)
}

// shorten minimizes a failing sequence until the deadline. It removes chunks of decreasing size as
// long as the remaining steps still fail.
func shorten(steps []step, deadline time.Time, fails func([]step) bool) []step {
	for size := (len(steps) + 1) / 2; size > 0; size /= 2 {
		for i := 0; i < len(steps) && time.Now().Before(deadline); {
			if shorter := slices.Delete(slices.Clone(steps), i, min(i+size, len(steps))); fails(shorter) {
				steps = shorter
			} else {
				i += size
			}
		}
	}
	return steps
}

// TestSequences runs sequences of steps, each against new pods, until -duration expires or a
// sequence finds a violation.
func TestSequences(t *testing.T) {
	cluster := newCluster(t)
	run := func(t *testing.T, name string, sequence []step) {
		violation := cluster.runSequence(sequence)
		if violation == nil {
			return
		}
		file := strings.ReplaceAll(name, "=", "-") + ".steps"
		report := func() {
			t.Errorf("VIOLATION: %v", violation)
			t.Logf("steps (saved to %s for -replay): %q", file, sequence)
			if err := writeSteps(file, sequence, violation); err != nil {
				t.Error(err)
			}
		}
		report()
		if *shrink > 0 {
			sequence = shorten(sequence, time.Now().Add(*shrink), func(shorter []step) bool {
				err := cluster.runSequence(shorter)
				if err != nil {
					violation = err
				}
				return err != nil
			})
			report()
		}
	}
	if *replay != "" {
		sequence, err := readSteps(*replay)
		if err != nil {
			t.Fatal(err)
		}
		run(t, "replay", sequence)
		return
	}
	sequences, start := 0, time.Now()
	for ; !t.Failed() && (sequences == 0 || time.Since(start) < *duration); sequences++ {
		name := fmt.Sprintf("seed=%d", *seed+uint64(sequences))
		t.Run(name, func(t *testing.T) { run(t, name, generateSteps(*seed+uint64(sequences))) })
	}
	t.Logf("%d sequences, %d steps, %.0f steps per minute", sequences, sequences**steps, float64(sequences**steps)/time.Since(start).Minutes())
}

func TestShorten(t *testing.T) {
	var sequence []step
	for seed := range uint64(15) {
		sequence = append(sequence, step{"add", 0, seed})
	}
	needed := []step{sequence[2], sequence[9]}
	got := shorten(sequence, time.Now().Add(time.Minute), func(steps []step) bool {
		return slices.Contains(steps, needed[0]) && slices.Contains(steps, needed[1])
	})
	if !slices.Equal(got, needed) {
		t.Errorf("got %v, want %v", got, needed)
	}
}
