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
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestPercentile(t *testing.T) {
	for name, tc := range map[string]struct {
		values  []time.Duration
		percent float64
		want    time.Duration
	}{
		"single value": {values: []time.Duration{7}, percent: 99, want: 7},
		"median of an odd count is the middle value":  {values: []time.Duration{5, 1, 9}, percent: 50, want: 5},
		"median of an even count is not interpolated": {values: []time.Duration{4, 1, 2, 3}, percent: 50, want: 2},
		"p95 of 20 excludes the largest":              {values: upTo(20), percent: 95, want: 19},
		"p99 of 20 is the largest":                    {values: upTo(20), percent: 99, want: 20},
		"p99 of 200 excludes the two largest":         {values: upTo(200), percent: 99, want: 198},
		"p0 is the smallest value":                    {values: upTo(20), percent: 0, want: 1},
		"p100 is the largest value":                   {values: upTo(20), percent: 100, want: 20},
		"duplicate values count individually":         {values: []time.Duration{1, 1, 1, 8}, percent: 75, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			before := append([]time.Duration(nil), tc.values...)
			if got := percentile(tc.values, tc.percent); got != tc.want {
				t.Errorf("percentile(%v, %v) = %d, want %d", tc.values, tc.percent, got, tc.want)
			}
			if diff := cmp.Diff(before, tc.values); diff != "" {
				t.Errorf("percentile changed its argument (-want +got):\n%s", diff)
			}
		})
	}
}

// upTo returns the values from 1 to n in descending order.
func upTo(n int) []time.Duration {
	var values []time.Duration
	for i := n; i > 0; i-- {
		values = append(values, time.Duration(i))
	}
	return values
}

func TestNewSample(t *testing.T) {
	start := time.Unix(1000, 0)
	at := func(ms int) time.Time { return start.Add(time.Duration(ms) * time.Millisecond) }
	for name, tc := range map[string]struct {
		reached map[milestone]time.Time
		want    sample
		wantErr string
	}{
		"all milestones are present": {
			reached: map[milestone]time.Time{milestoneAccepted: at(5), milestoneExited: at(20), milestoneTerminated: at(30)},
			want:    sample{milestoneAccepted: 5 * time.Millisecond, milestoneExited: 20 * time.Millisecond, milestoneTerminated: 30 * time.Millisecond},
		},
		"milestone is missing": {
			reached: map[milestone]time.Time{milestoneAccepted: at(5), milestoneTerminated: at(30)},
			wantErr: `the time of milestone "gone in runtime" is missing`,
		},
		"runtime reports a zero timestamp": {
			reached: map[milestone]time.Time{milestoneAccepted: at(5), milestoneExited: fromNanoseconds(0), milestoneTerminated: at(30)},
			wantErr: `the time of milestone "gone in runtime" is missing`,
		},
		"milestone precedes the request": {
			reached: map[milestone]time.Time{milestoneAccepted: at(5), milestoneExited: at(-2), milestoneTerminated: at(30)},
			wantErr: `milestone "gone in runtime" is 2ms before the request`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := newSample(opRemove, start, tc.reached)
			if tc.wantErr != "" {
				if err == nil || !strings.Contains(err.Error(), tc.wantErr) {
					t.Fatalf("got sample %v and error %v, want an error with %q", got, err, tc.wantErr)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("sample (-want +got):\n%s", diff)
			}
		})
	}
}

func TestSlowest(t *testing.T) {
	got := slowest([]sample{
		{milestoneAccepted: 5, milestoneFirstInstruction: 90, milestoneRunning: 100},
		{milestoneAccepted: 5, milestoneFirstInstruction: 70, milestoneRunning: 120},
	})
	if diff := cmp.Diff(sample{milestoneAccepted: 5, milestoneFirstInstruction: 90, milestoneRunning: 120}, got); diff != "" {
		t.Errorf("slowest (-want +got):\n%s", diff)
	}
}
