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
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func testReport() *report {
	const ms = time.Millisecond
	r := &report{}
	for i := range time.Duration(3) {
		r.add("plain", opBaseline, sample{milestoneCreated: (20 + i) * ms, milestoneStarted: (45 + i) * ms, milestoneFirstInstruction: (40 + i) * ms})
		r.add("plain", opAdd, sample{
			milestoneAccepted: (10 + i) * ms, milestoneCreated: (50 + i) * ms, milestoneStarted: (70 + i) * ms,
			milestoneFirstInstruction: (81 + i) * ms, milestoneRunning: (100 + i) * ms,
		})
		r.add("plain", opRemove, sample{milestoneAccepted: (8 + i) * ms, milestoneExited: (30 + i) * ms, milestoneTerminated: (60 + i) * ms})
	}
	r.measure("churn of 2/s in 1 pods", "PATCH pods/status", 4.2512, "per cycle")
	r.note("kubelet metrics are unavailable: forbidden")
	r.note("kubelet metrics are unavailable: forbidden")
	return r
}

func TestWriteText(t *testing.T) {
	const want = `
Times are in milliseconds from the request to each milestone. The runtime baseline is the median of "floor" at "first instruction"
(for removals, "floor of remove" at "gone in runtime"), taken from the same scenario if available, otherwise from "plain".

SCENARIO  OPERATION  MILESTONE          SAMPLES  MEDIAN  P95  P99  MAXIMUM  VS BASELINE  RATIO TO BASELINE
plain     floor      created            3        21.0    -    -    22.0     -20.0        0.51
plain     floor      started            3        46.0    -    -    47.0     +5.0         1.12
plain     floor      first instruction  3        41.0    -    -    42.0     +0.0         1.00
plain     add        accepted           3        11.0    -    -    12.0     -30.0        0.27
plain     add        created            3        51.0    -    -    52.0     +10.0        1.24
plain     add        started            3        71.0    -    -    72.0     +30.0        1.73
plain     add        first instruction  3        82.0    -    -    83.0     +41.0        2.00
plain     add        running in API     3        101.0   -    -    102.0    +60.0        2.46
plain     remove     accepted           3        9.0     -    -    10.0     -            -
plain     remove     gone in runtime    3        31.0    -    -    32.0     -            -
plain     remove     terminated in API  3        61.0    -    -    62.0     -            -

SCENARIO                MEASURE            VALUE  UNIT
churn of 2/s in 1 pods  PATCH pods/status  4.25   per cycle

Note: kubelet metrics are unavailable: forbidden
`
	var got strings.Builder
	if err := testReport().writeText(&got); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(strings.TrimPrefix(want, "\n"), got.String()); diff != "" {
		t.Errorf("text (-want +got):\n%s", diff)
	}
}

func TestWriteTextWithoutBaseline(t *testing.T) {
	r := &report{}
	r.add("burst", opAdd, sample{milestoneFirstInstruction: time.Second})
	var got strings.Builder
	if err := r.writeText(&got); err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(got.String()) {
		if strings.Contains(line, "first instruction  1") && strings.Join(strings.Fields(line)[5:], " ") != "1000.0 - - 1000.0 - -" {
			t.Errorf("got %q, want empty comparison columns without a baseline", line)
		}
	}
}

func TestPerfData(t *testing.T) {
	data, err := json.Marshal(testReport().perfData())
	if err != nil {
		t.Fatal(err)
	}
	var got struct {
		Version   string
		DataItems []struct {
			Data   map[string]float64
			Unit   string
			Labels map[string]string
		}
	}
	if err := json.Unmarshal(data, &got); err != nil {
		t.Fatal(err)
	}
	if got.Version != "v1" {
		t.Errorf("got version %q, want v1", got.Version)
	}
	// The 8 start milestones each have a time and a ratio to the baseline. The 3 removal milestones
	// have only a time. The last item is the measure.
	if len(got.DataItems) != 8*2+3+1 {
		t.Errorf("got %d data items, want 20", len(got.DataItems))
	}
	found := map[string]map[string]float64{}
	for _, item := range got.DataItems {
		if item.Labels["stage"] == string(milestoneFirstInstruction) && item.Labels["operation"] == string(opAdd) {
			found[item.Unit] = item.Data
		}
		if item.Labels["measure"] != "" {
			found[item.Labels["measure"]] = item.Data
		}
	}
	want := map[string]map[string]float64{
		"ms":                {"Perc50": 82, "Perc100": 83},
		"ratio to floor":    {"Perc50": 2},
		"PATCH pods/status": {"Value": 4.2512},
	}
	if diff := cmp.Diff(want, found); diff != "" {
		t.Errorf("data (-want +got):\n%s", diff)
	}
}

func TestRemovalsUseRemovalBaseline(t *testing.T) {
	r := testReport()
	r.add("plain", opStopBaseline, sample{milestoneExited: 11 * time.Millisecond, milestoneStopReturned: 50 * time.Millisecond})
	got := map[operation]float64{}
	for _, line := range r.rows() {
		if line.hasBaseline && line.milestone == milestoneExited {
			got[line.operation] = line.aboveBaseline
		}
	}
	if diff := cmp.Diff(map[operation]float64{opRemove: 20, opStopBaseline: 0}, got); diff != "" {
		t.Errorf("time above the baseline (-want +got):\n%s", diff)
	}
}
