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

// Command chart reads the dynamic_perf.json of hack/bench.sh from standard input, and writes an SVG
// bar chart to standard output. The chart compares the median time until a container's first
// instruction in the plain scenario.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"image/color"
	"io"
	"log"
	"os"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
)

// bars lists the operations from the bottom of the chart to its top.
var bars = []struct{ operation, title string }{
	{"new pod", "New Pod"},
	{"ephemeral", "Ephemeral container"},
	{"add", "Added container"},
	{"floor", "Runtime baseline"},
}

func main() {
	if err := draw(os.Stdin, os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func draw(in io.Reader, out io.Writer) error {
	var report struct {
		DataItems []struct {
			Data   map[string]float64
			Unit   string
			Labels map[string]string
		}
	}
	if err := json.NewDecoder(in).Decode(&report); err != nil {
		return fmt.Errorf("failed to read the report: %w", err)
	}
	var titles []string
	var medians plotter.Values
	for _, bar := range bars {
		for _, item := range report.DataItems {
			if item.Unit == "ms" && item.Labels["scenario"] == "plain" && item.Labels["operation"] == bar.operation && item.Labels["stage"] == "first instruction" {
				titles = append(titles, fmt.Sprintf("%s (%.0f ms)", bar.title, item.Data["Perc50"]))
				medians = append(medians, item.Data["Perc50"])
			}
		}
	}
	if len(medians) == 0 {
		return errors.New("the report has no results for the plain scenario")
	}

	chart, err := plotter.NewBarChart(medians, 20)
	if err != nil {
		return err
	}
	chart.Horizontal = true
	chart.Color = color.RGBA{R: 0x32, G: 0x6c, B: 0xe5, A: 0xff}
	p := plot.New()
	p.X.Label.Text = "Median time until the first instruction (ms)"
	p.Add(chart)
	p.NominalY(titles...)
	svg, err := p.WriterTo(7*vg.Inch, 2.2*vg.Inch, "svg")
	if err != nil {
		return err
	}
	_, err = svg.WriteTo(out)
	return err
}
