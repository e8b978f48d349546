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
	"fmt"
	"strings"
	"text/tabwriter"
)

// The units of the summary. benchstat prints one table for each, and scales the seconds.
const (
	unitLatency       = "sec/op"
	unitCPU           = "cpu-sec/op"
	unitCalls         = "runtime-calls/op"
	unitStatusUpdates = "status-updates/op"
	unitStorage       = "etcd-B/op"
	unitRate          = "cycles/s"
)

// summaryRow is a result that two builds are compared by. The name has no spaces.
type summaryRow struct {
	name  string
	value float64
	unit  string
}

// summarizeLatency adds the median time until a milestone to the summary.
func (r *report) summarizeLatency(name, scenario string, op operation, until milestone) {
	median := percentile(durations(r.find(scenario, op).samples, until), 50)
	r.summary = append(r.summary, summaryRow{name, median.Seconds(), unitLatency})
}

// summarizeLoad adds the latency and the cost of a cycle under load to the summary. It omits what
// was not measured, such as a process without a --pid.
func (r *report) summarizeLoad(name, scenario string) {
	r.summarizeLatency(name, scenario, opAdd, milestoneFirstInstruction)
	measured := map[string]float64{}
	calls := 0.0
	for _, m := range r.measures {
		if m.scenario != scenario {
			continue
		}
		measured[m.name] = m.value
		if strings.HasPrefix(m.name, runtimeCallPrefix) {
			calls += m.value
		}
	}
	addCPU := func(label string, processes ...string) {
		total := 0.0
		for _, process := range processes {
			ms, ok := measured[cpuAboveIdle(process)]
			if !ok {
				return
			}
			total += ms / 1000
		}
		r.summary = append(r.summary, summaryRow{name + "/" + label, total, unitCPU})
	}
	addCPU("kubelet", "kubelet")
	addCPU("runtime", runtimeProcesses)
	addCPU("kubelet+runtime", "kubelet", runtimeProcesses)
	addCPU("kube-apiserver", "kube-apiserver")
	if calls > 0 {
		r.summary = append(r.summary, summaryRow{name, calls, unitCalls})
	}
	if updates, ok := measured[statusUpdates]; ok {
		r.summary = append(r.summary, summaryRow{name, updates, unitStatusUpdates})
	}
	if bytes, ok := measured[etcdGrowth]; ok {
		r.summary = append(r.summary, summaryRow{name, bytes, unitStorage})
	}
}

// summaryTable returns the summary and the notes, for a person.
func (r *report) summaryTable() string {
	var out strings.Builder
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	for _, row := range r.summary {
		switch row.unit {
		case unitLatency:
			fmt.Fprintf(w, "%s\t%6.1f ms\n", row.name, row.value*1000)
		case unitCPU:
			fmt.Fprintf(w, "%s\t%6.1f ms of CPU time per cycle\n", row.name, row.value*1000)
		case unitCalls:
			fmt.Fprintf(w, "%s\t%6.1f runtime calls per cycle\n", row.name, row.value)
		case unitStatusUpdates:
			fmt.Fprintf(w, "%s\t%6.1f status updates per cycle\n", row.name, row.value)
		case unitRate:
			fmt.Fprintf(w, "%s\t%6.2f cycles per second within the SLO\n", row.name, row.value)
		case unitStorage:
			fmt.Fprintf(w, "%s\t%6.1f KB in etcd per cycle\n", row.name, row.value/1000)
		}
	}
	// Writes to a strings.Builder cannot fail.
	_ = w.Flush()
	for _, note := range r.notes {
		fmt.Fprintln(&out, "Note: "+note)
	}
	return out.String()
}

// summaryForBenchstat returns the summary in Go's benchmark format. See
// https://go.dev/design/14313-benchmark-format.
func (r *report) summaryForBenchstat() string {
	var out strings.Builder
	for _, row := range r.summary {
		fmt.Fprintf(&out, "Benchmark%s 1 %.4g %s\n", row.name, row.value, row.unit)
	}
	return out.String()
}
