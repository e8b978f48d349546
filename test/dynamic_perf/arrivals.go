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
	// window is the time whose arrivals make one row of the report, and windowRows the most such rows of one rate.
	window     = 10 * time.Second
	windowRows = 12
)

// poisson returns the times of Poisson arrivals, the same in every run. Given their number, such arrivals are uniform. It is the
// expected one, or the fixed seed would make every run miss the rate by the same amount.
func poisson(rate float64, duration time.Duration) []time.Duration {
	random := rand.New(rand.NewPCG(1, 2))
	times := make([]time.Duration, max(int(math.Round(rate*duration.Seconds())), 1))
	for i := range times {
		times[i] = time.Duration(random.Int64N(int64(duration)))
	}
	slices.Sort(times)
	return times
}

// cycleFunc runs the i-th cycle of a load, which arrived at the given time after its beginning.
type cycleFunc func(ctx context.Context, i int, at time.Duration) error

// offer starts a cycle at each of the times, whether or not those before have ended, and waits for all. Arrivals that find inFlight cycles
// under way are dropped. late is the most that this program was behind with one.
func offer(ctx context.Context, times []time.Duration, inFlight int, cycle cycleFunc, eachMinute func(minutes int) error) (cycles int, late time.Duration, err error) {
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(inFlight)
	start, minutes := time.Now(), 0
	for _, at := range times {
		if err = sleep(groupCtx, at-time.Since(start)); err != nil {
			break
		}
		late = max(late, time.Since(start)-at)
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
	return cycles, late, cmp.Or(group.Wait(), err)
}

// arrival is an addition under load.
type arrival struct {
	at     time.Duration
	pod    string
	sample sample
}

// windows reports one stage by the time of arrival, which shows whether a queue grows. Of a long load it reports the worst of
// every few windows: wider ones would hide a short stall.
func (r *report) windows(scenario string, op operation, only stage, arrivals []arrival) {
	samples := map[time.Duration][]sample{}
	for _, a := range arrivals {
		from := a.at.Truncate(window)
		samples[from] = append(samples[from], a.sample)
	}
	perRow := 1 + (len(samples)-1)/windowRows
	if perRow > 1 {
		r.note(fmt.Sprintf("%s: of every %d windows of arrival, the one with the highest 95th percentile is shown", scenario, perRow))
	}
	perc95 := func(from time.Duration) time.Duration { return percentile(durations(samples[from], only), 95) }
	for some := range slices.Chunk(slices.Sorted(maps.Keys(samples)), perRow) {
		from := slices.MaxFunc(some, func(a, b time.Duration) int { return cmp.Compare(perc95(a), perc95(b)) })
		name := fmt.Sprintf("%s, %v to %v", scenario, from, from+window)
		r.results = append(r.results, &result{scenario: name, operation: op, stages: []stage{only}, samples: samples[from]})
	}
}

// worstPod returns the highest of the pods' median times to the first instruction.
func worstPod(arrivals []arrival) (worst time.Duration) {
	byPod := map[string][]time.Duration{}
	for _, a := range arrivals {
		byPod[a.pod] = append(byPod[a.pod], a.sample[stageFirst])
	}
	for _, values := range byPod {
		worst = max(worst, percentile(values, 50))
	}
	return worst
}
