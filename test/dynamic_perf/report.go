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
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"

	"k8s.io/kubernetes/test/e2e/perftype"
)

// report collects the results of a run.
type report struct {
	results  []*result
	measures []measure
	summary  []summaryRow
	notes    []string
	// baselineRetries counts the baseline samples that had to be retried.
	baselineRetries int
}

// result holds all samples of an operation in a scenario.
type result struct {
	scenario   string
	operation  operation
	milestones []milestone
	samples    []sample
}

// measure is a single number about a scenario.
type measure struct {
	scenario, name string
	value          float64
	unit           string
}

func (r *report) find(scenario string, op operation) *result {
	i := slices.IndexFunc(r.results, func(res *result) bool { return res.scenario == scenario && res.operation == op })
	if i < 0 {
		return nil
	}
	return r.results[i]
}

func (r *report) add(scenario string, op operation, samples ...sample) {
	if len(samples) == 0 {
		return
	}
	found := r.find(scenario, op)
	if found == nil {
		found = &result{scenario: scenario, operation: op, milestones: milestonesOf[op]}
		r.results = append(r.results, found)
	}
	found.samples = append(found.samples, samples...)
}

func (r *report) measure(scenario, name string, value float64, unit string) {
	r.measures = append(r.measures, measure{scenario, name, value, unit})
}

func (r *report) note(note string) {
	if !slices.Contains(r.notes, note) {
		r.notes = append(r.notes, note)
	}
}

// baseline returns the runtime baseline in milliseconds, which is the median time until the first
// instruction or, for removals, until the container exits. It prefers a baseline from the same
// scenario over the one from the plain scenario, because the speed of the machine varies over time.
func (r *report) baseline(scenario string, op operation) (float64, bool) {
	// The runtime has no equivalent of these operations.
	if op == opExit || op == opLabel || op == opStatus {
		return 0, false
	}
	baseline := opBaseline
	until := milestoneFirstInstruction
	if op == opRemove || op == opStopBaseline {
		baseline = opStopBaseline
		until = milestoneExited
	} else if op == opEmpty {
		baseline = opStopBaseline
		until = milestoneStopReturned
	}
	res := cmp.Or(r.find(scenario, baseline), r.find("plain", baseline))
	if res == nil {
		return 0, false
	}
	return milliseconds(percentile(durations(res.samples, until), 50)), true
}

// row is one line of the report, which covers one milestone of an operation in a scenario.
type row struct {
	scenario             string
	operation            operation
	milestone            milestone
	samples              int
	perc50, perc95       float64
	perc99, highest      float64
	ratio, aboveBaseline float64
	// hasBaseline is true if ratio and aboveBaseline are set.
	hasBaseline bool
}

func (r *report) rows() []row {
	var rows []row
	for _, res := range r.results {
		baseline, hasBaseline := r.baseline(res.scenario, res.operation)
		for _, milestone := range res.milestones {
			values := durations(res.samples, milestone)
			line := row{
				scenario:    res.scenario,
				operation:   res.operation,
				milestone:   milestone,
				samples:     len(values),
				perc50:      milliseconds(percentile(values, 50)),
				perc95:      milliseconds(percentile(values, 95)),
				perc99:      milliseconds(percentile(values, 99)),
				highest:     milliseconds(percentile(values, 100)),
				hasBaseline: hasBaseline,
			}
			if line.hasBaseline {
				line.ratio = line.perc50 / baseline
				line.aboveBaseline = line.perc50 - baseline
			}
			rows = append(rows, line)
		}
	}
	return rows
}

// writeText writes the report as tables.
func (r *report) writeText(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, `Times are in milliseconds from the request to each milestone. The runtime baseline is the median of "floor" at "first instruction"`)
	fmt.Fprintln(w, `(for removals, "floor of remove" at "gone in runtime"), taken from the same scenario if available, otherwise from "plain".`)
	fmt.Fprintln(w)
	fmt.Fprintln(w, "SCENARIO\tOPERATION\tMILESTONE\tSAMPLES\tMEDIAN\tP95\tP99\tMAXIMUM\tVS BASELINE\tRATIO TO BASELINE")
	for _, line := range r.rows() {
		above := "-"
		ratio := "-"
		if line.hasBaseline {
			above = fmt.Sprintf("%+.1f", line.aboveBaseline)
			ratio = fmt.Sprintf("%.2f", line.ratio)
		}
		perc95 := "-"
		perc99 := "-"
		if hasPercentile(line.samples, 95) {
			perc95 = fmt.Sprintf("%.1f", line.perc95)
		}
		if hasPercentile(line.samples, 99) {
			perc99 = fmt.Sprintf("%.1f", line.perc99)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%.1f\t%s\t%s\t%.1f\t%s\t%s\n", line.scenario, line.operation, line.milestone,
			line.samples, line.perc50, perc95, perc99, line.highest, above, ratio)
	}
	if len(r.measures) > 0 {
		fmt.Fprintln(w)
		fmt.Fprintln(w, "SCENARIO\tMEASURE\tVALUE\tUNIT")
		for _, m := range r.measures {
			fmt.Fprintf(w, "%s\t%s\t%.2f\t%s\n", m.scenario, m.name, m.value, m.unit)
		}
	}
	if len(r.notes) > 0 {
		fmt.Fprintln(w)
		for _, note := range r.notes {
			fmt.Fprintln(w, "Note: "+note)
		}
	}
	return w.Flush()
}

// perfData returns the report in the format of upstream's performance tests.
func (r *report) perfData() *perftype.PerfData {
	data := &perftype.PerfData{Version: "v1", Labels: map[string]string{"test": "dynamic_perf"}}
	for _, line := range r.rows() {
		labels := map[string]string{"scenario": line.scenario, "operation": string(line.operation), "stage": string(line.milestone)}
		values := map[string]float64{"Perc50": line.perc50, "Perc100": line.highest}
		if hasPercentile(line.samples, 95) {
			values["Perc95"] = line.perc95
		}
		if hasPercentile(line.samples, 99) {
			values["Perc99"] = line.perc99
		}
		data.DataItems = append(data.DataItems, perftype.DataItem{
			Data:   values,
			Unit:   "ms",
			Labels: labels,
		})
		if line.hasBaseline {
			data.DataItems = append(data.DataItems, perftype.DataItem{
				Data:   map[string]float64{"Perc50": line.ratio},
				Unit:   "ratio to floor",
				Labels: labels,
			})
		}
	}
	for _, m := range r.measures {
		data.DataItems = append(data.DataItems, perftype.DataItem{
			Data:   map[string]float64{"Value": m.value},
			Unit:   m.unit,
			Labels: map[string]string{"scenario": m.scenario, "measure": m.name},
		})
	}
	return data
}

// write prints the summary, and writes all results to the directory. Without a directory, or if
// the scenarios have no summary, it prints all results instead.
func (r *report) write(directory string) error {
	if r.baselineRetries > 0 {
		r.note(fmt.Sprintf("%d baseline samples were retried because the kubelet stopped their sandbox", r.baselineRetries))
	}
	var text strings.Builder
	if err := r.writeText(&text); err != nil {
		return err
	}
	if directory == "" || len(r.summary) == 0 {
		fmt.Print(text.String())
	} else {
		fmt.Print(r.summaryTable())
	}
	if directory == "" {
		return nil
	}
	if err := os.MkdirAll(directory, 0o755); err != nil {
		return err
	}
	data, err := json.MarshalIndent(r.perfData(), "", "  ")
	if err != nil {
		return err
	}
	files := map[string]string{"dynamic_perf.txt": text.String(), "dynamic_perf.json": string(data) + "\n", "summary.txt": r.summaryForBenchstat()}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(directory, name), []byte(content), 0o644); err != nil {
			return err
		}
	}
	fmt.Println("All results are in", filepath.Join(directory, "dynamic_perf.txt"))
	return nil
}
