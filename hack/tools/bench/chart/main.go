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

// chart draws the start latencies of a benchmark comparison as an SVG image.
//
// Usage: chart <results of this project> <results of Kubernetes 1.38> <image.svg>
//
// The input files are those of 'make bench-compare WITH=1.38'. Like benchstat, the chart shows each
// median with its 95% confidence interval.
package main

import (
	"fmt"
	"image/color"
	"log"
	"os"
	"slices"

	"golang.org/x/perf/benchfmt"
	"golang.org/x/perf/benchmath"
	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
)

// The background is transparent. These colors are legible on both white and black.
var (
	foreground = color.RGBA{R: 0x76, G: 0x7d, B: 0x86, A: 0xff}
	highlight  = color.RGBA{R: 0x4c, G: 0x8d, B: 0xf6, A: 0xff}
	muted      = color.NRGBA{R: 0x76, G: 0x7d, B: 0x86, A: 0x60}
)

// bar shows one benchmark from one file.
type bar struct {
	label, file, benchmark string
	color                  color.Color
}

// interval is the error bar of one bar.
type interval struct {
	plotter.XYs
	plotter.XErrors
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 4 {
		log.Fatal("usage: chart <results of this project> <results of Kubernetes 1.38> <image.svg>")
	}
	this, other, image := os.Args[1], os.Args[2], os.Args[3]
	err := draw(image, []bar{
		{"Container runtime alone", this, "RuntimeAlone", muted},
		{"Added container, this project", this, "Add", highlight},
		{"Added container, Kubernetes 1.38", other, "Add", muted},
		{"New Pod", this, "NewPod", muted},
	})
	if err != nil {
		log.Fatal(err)
	}
}

func draw(image string, bars []bar) error {
	plot.DefaultFont = font.Font{Typeface: "Liberation", Variant: "Sans"}
	plotter.DefaultFont = plot.DefaultFont
	p := plot.New()
	p.BackgroundColor = nil
	p.X.Label.Text = "Milliseconds until the first instruction (median, 95% confidence interval)"
	p.X.Label.Padding = vg.Points(4)
	for _, axis := range []*plot.Axis{&p.X, &p.Y} {
		axis.Color, axis.Tick.Color = foreground, foreground
		axis.Label.TextStyle.Color, axis.Tick.Label.Color = foreground, foreground
	}
	p.Y.Tick.Label.Font.Size = vg.Points(12)

	var labels []string
	// The axis counts from the bottom.
	for _, b := range slices.Backward(bars) {
		if err := addBar(p, b, float64(len(labels))); err != nil {
			return err
		}
		labels = append(labels, b.label+" ")
	}
	p.NominalY(labels...)
	p.Y.Min, p.Y.Max = -0.5, float64(len(bars))-0.5
	return p.Save(vg.Points(600), vg.Points(150), image)
}

// addBar adds a bar, its interval and its value at the height y.
func addBar(p *plot.Plot, b bar, y float64) error {
	ms, err := readMilliseconds(b.file, b.benchmark)
	if err != nil {
		return err
	}
	chart, err := plotter.NewBarChart(plotter.Values{ms.Center}, vg.Points(18))
	if err != nil {
		return err
	}
	chart.Horizontal, chart.XMin = true, y
	chart.Color = b.color
	chart.LineStyle.Width = 0

	errorBar, err := plotter.NewXErrorBars(interval{
		plotter.XYs{{X: ms.Center, Y: y}},
		plotter.XErrors{{Low: ms.Center - ms.Lo, High: ms.Hi - ms.Center}},
	})
	if err != nil {
		return err
	}
	errorBar.Color, errorBar.Width = foreground, vg.Points(1.5)

	value, err := plotter.NewLabels(plotter.XYLabels{XYs: plotter.XYs{{X: ms.Hi, Y: y}}, Labels: []string{fmt.Sprintf("%.0f ms", ms.Center)}})
	if err != nil {
		return err
	}
	value.Offset.X = vg.Points(6)
	style := &value.TextStyle[0]
	style.Color, style.YAlign, style.Font.Size = foreground, text.YCenter, vg.Points(12)
	p.Add(chart, errorBar, value)
	return nil
}

// readMilliseconds returns the median latency of the benchmark, and its confidence interval.
func readMilliseconds(path, benchmark string) (benchmath.Summary, error) {
	var values []float64
	files := benchfmt.Files{Paths: []string{path}}
	for files.Scan() {
		result, ok := files.Result().(*benchfmt.Result)
		if !ok || result.Name.String() != benchmark {
			continue
		}
		if seconds, ok := result.Value("sec/op"); ok {
			values = append(values, 1000*seconds)
		}
	}
	if err := files.Err(); err != nil {
		return benchmath.Summary{}, err
	}
	if len(values) == 0 {
		return benchmath.Summary{}, fmt.Errorf("%s has no result for %s", path, benchmark)
	}
	summary := benchmath.AssumeNothing.Summary(benchmath.NewSample(values, &benchmath.DefaultThresholds), 0.95)
	if len(summary.Warnings) > 0 {
		return summary, fmt.Errorf("%s: %s: %w", path, benchmark, summary.Warnings[0])
	}
	return summary, nil
}
