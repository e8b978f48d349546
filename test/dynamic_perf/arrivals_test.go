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
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestPoisson(t *testing.T) {
	times := poisson(2, time.Hour)
	if len(times) != 7200 || !slices.IsSorted(times) || !slices.Equal(times, poisson(2, time.Hour)) {
		t.Fatalf("got %d arrivals, want 7200 sorted, deterministic arrivals", len(times))
	}
	long := 0.0
	for i := range times[1:] {
		if times[i+1]-times[i] > time.Second/2 {
			long++
		}
	}
	if share := long / 7200; share < 0.35 || share > 0.39 {
		t.Errorf("%.2f of the gaps are above the mean, want 1/e", share)
	}
}

func TestRunOpenLoopDropsArrivalsAndContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const s = time.Second
		start := time.Now()
		got := make([]time.Duration, 5)
		cycles, maxLag, err := runOpenLoop(t.Context(), []time.Duration{s, 2 * s, 3 * s, 60 * s, 61 * s}, 2, func(ctx context.Context, i int, _ time.Duration) error {
			got[i] = time.Since(start)
			return sleep(ctx, 10*s)
		}, func(int) error { return sleep(t.Context(), 3*s) })
		if err != nil || maxLag != 2*s || time.Since(start) != 73*s {
			t.Errorf("got error %v, lag %v and duration %v, want no error, 2s and 73s", err, maxLag, time.Since(start))
		}
		if diff := cmp.Diff([]time.Duration{s, 2 * s, 60 * s, 63 * s}, got[:cycles]); diff != "" {
			t.Errorf("starts (-want +got):\n%s", diff)
		}

		failure := errors.New("failure")
		cycles, _, err = runOpenLoop(t.Context(), []time.Duration{s, 2 * s}, 2, func(context.Context, int, time.Duration) error { return failure }, nil)
		if cycles != 1 || !errors.Is(err, failure) {
			t.Errorf("got %d cycles and error %v, want the first failed cycle to stop the load", cycles, err)
		}
	})
}

func TestWindowsShowStall(t *testing.T) {
	for duration, wantRows := range map[time.Duration]int{45 * time.Second: 5, time.Hour: windowRows} {
		var arrivals []arrival
		for at := time.Duration(0); at < duration; at += time.Second {
			arrivals = append(arrivals, arrival{at: at, sample: sample{milestoneFirstInstruction: time.Millisecond}})
		}
		arrivals[29].sample[milestoneFirstInstruction] = time.Second
		r := &report{}
		r.windows("churn", opAdd, milestoneFirstInstruction, arrivals)
		var got []string
		for _, line := range r.rows() {
			got = append(got, fmt.Sprintf("%s: %d %g %g", line.scenario, line.samples, line.perc50, line.highest))
		}
		if len(got) != wantRows || !slices.Contains(got, "churn, 20s to 30s: 10 1 1000") {
			t.Errorf("%v: got %q, want %d rows including the stall", duration, got, wantRows)
		}
	}
}

func TestWorstPod(t *testing.T) {
	var arrivals []arrival
	for pod, values := range map[string][]time.Duration{"slow once": {1, 2, 99}, "starved": {7, 8, 9}} {
		for _, d := range values {
			arrivals = append(arrivals, arrival{pod: pod, sample: sample{milestoneFirstInstruction: d}})
		}
	}
	if got := worstPod(arrivals); got != 8 {
		t.Errorf("got %v, want 8ns", got)
	}
}
