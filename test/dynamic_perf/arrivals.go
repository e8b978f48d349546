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
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// Arrivals are grouped into windows, and each window is one row of the report. windowRows is the
	// maximum number of such rows per rate.
	window     = 10 * time.Second
	windowRows = 12
)

// poisson returns Poisson arrival times, identical in every run. For a given number of arrivals,
// the times are uniformly distributed. The number is set to its expected value, because with a
// fixed seed a random number would miss the rate by the same amount in every run.
func poisson(rate float64, duration time.Duration) []time.Duration {
	random := rand.New(rand.NewPCG(1, 2))
	times := make([]time.Duration, max(int(math.Round(rate*duration.Seconds())), 1))
	for i := range times {
		times[i] = time.Duration(random.Int64N(int64(duration)))
	}
	slices.Sort(times)
	return times
}

// cycleFunc runs the i-th cycle of a load. at is the arrival time, relative to the start of the
// load.
type cycleFunc func(ctx context.Context, i int, at time.Duration) error

// runOpenLoop starts a cycle at each arrival time, without waiting for earlier cycles, and returns
// when all cycles have completed. An arrival is dropped if inFlight cycles are already running.
// maxLag is the longest time by which the benchmark fell behind the schedule.
func runOpenLoop(ctx context.Context, times []time.Duration, inFlight int, cycle cycleFunc, eachMinute func(minutes int) error) (cycles int, maxLag time.Duration, err error) {
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(inFlight)
	start := time.Now()
	minutes := 0
	for _, at := range times {
		if err = sleep(groupCtx, at-time.Since(start)); err != nil {
			break
		}
		maxLag = max(maxLag, time.Since(start)-at)
		if i := cycles; group.TryGo(func() error { return cycle(groupCtx, i, at) }) {
			cycles++
		}
		if passed := int(at.Minutes()); passed > minutes {
			minutes = passed
			if err = eachMinute(minutes); err != nil {
				break
			}
		}
	}
	return cycles, maxLag, cmp.Or(group.Wait(), err)
}

// arrival is a container addition under load.
type arrival struct {
	at     time.Duration
	pod    string
	sample sample
}

// windows reports one milestone by arrival time, which shows whether a queue builds up. For a long
// load it reports the worst window of each group, because wider windows would hide a short stall.
func (r *report) windows(scenario string, op operation, target milestone, arrivals []arrival) {
	samples := map[time.Duration][]sample{}
	for _, a := range arrivals {
		from := a.at.Truncate(window)
		samples[from] = append(samples[from], a.sample)
	}
	perRow := 1 + (len(samples)-1)/windowRows
	if perRow > 1 {
		r.note(fmt.Sprintf("%s: each row shows the worst of %d arrival windows, by 95th percentile", scenario, perRow))
	}
	perc95 := func(from time.Duration) time.Duration { return percentile(durations(samples[from], target), 95) }
	for chunk := range slices.Chunk(slices.Sorted(maps.Keys(samples)), perRow) {
		from := slices.MaxFunc(chunk, func(a, b time.Duration) int { return cmp.Compare(perc95(a), perc95(b)) })
		name := fmt.Sprintf("%s, %v to %v", scenario, from, from+window)
		r.results = append(r.results, &result{scenario: name, operation: op, milestones: []milestone{target}, samples: samples[from]})
	}
}

// worstPod returns the highest per-pod median of the time to the first instruction.
func worstPod(arrivals []arrival) (worst time.Duration) {
	byPod := map[string][]time.Duration{}
	for _, a := range arrivals {
		byPod[a.pod] = append(byPod[a.pod], a.sample[milestoneFirstInstruction])
	}
	for _, values := range byPod {
		worst = max(worst, percentile(values, 50))
	}
	return worst
}
