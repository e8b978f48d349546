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

// Command dashboard renders the panels of a Grafana dashboard as an SVG, using recent data from a
// Prometheus server. It generates docs/operations/monitoring/dashboard.svg.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"image/color"
	"io"
	"math"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/prometheus/client_golang/api"
	prometheus "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/plotutil"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

// The size of one cell in Grafana's layout grid, which is 24 cells wide.
const (
	cellWidth  = vg.Length(34)
	cellHeight = vg.Length(24)
)

// panel holds the fields of a Grafana panel that this command uses.
type panel struct {
	Title       string
	GridPos     struct{ X, Y, W, H int }
	FieldConfig struct{ Defaults struct{ Unit string } }
	Targets     []struct{ Expr, LegendFormat string }
}

func main() {
	server := flag.String("server", "http://127.0.0.1:9090", "URL of the Prometheus server")
	last := flag.Duration("last", time.Hour, "time range to plot, ending now")
	flag.Parse()
	if err := run(context.Background(), *server, *last, os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "dashboard:", err)
		os.Exit(1)
	}
}

// run reads a dashboard as JSON from in and writes the SVG to out.
func run(ctx context.Context, server string, last time.Duration, in io.Reader, out io.Writer) error {
	var dashboard struct{ Panels []panel }
	if err := json.NewDecoder(in).Decode(&dashboard); err != nil {
		return fmt.Errorf("read the dashboard: %w", err)
	}
	client, err := api.NewClient(api.Config{Address: server})
	if err != nil {
		return err
	}
	now := time.Now()
	span := prometheus.Range{Start: now.Add(-last), End: now, Step: last / 120}
	width := 0
	height := 0
	for _, p := range dashboard.Panels {
		width = max(width, p.GridPos.X+p.GridPos.W)
		height = max(height, p.GridPos.Y+p.GridPos.H)
	}
	canvas := vgsvg.New(vg.Length(width)*cellWidth, vg.Length(height)*cellHeight)
	for _, p := range dashboard.Panels {
		drawn, err := p.plot(ctx, prometheus.NewAPI(client), span)
		if err != nil {
			return fmt.Errorf("panel %q: %w", p.Title, err)
		}
		left := vg.Length(p.GridPos.X) * cellWidth
		top := vg.Length(height-p.GridPos.Y) * cellHeight
		drawn.Draw(draw.Canvas{Canvas: canvas, Rectangle: vg.Rectangle{
			Min: vg.Point{X: left + 8, Y: top - vg.Length(p.GridPos.H)*cellHeight + 8},
			Max: vg.Point{X: left + vg.Length(p.GridPos.W)*cellWidth - 8, Y: top - 8},
		}})
	}
	_, err = canvas.WriteTo(out)
	return err
}

var label = regexp.MustCompile(`{{ *(\w+) *}}`)

// plot returns the chart for a panel. As in Grafana, a panel without data is drawn empty.
func (p panel) plot(ctx context.Context, server prometheus.API, span prometheus.Range) (*plot.Plot, error) {
	diagram := plot.New()
	diagram.Title.Text = p.Title
	diagram.Title.TextStyle.Font.Size = 10
	if unit := p.FieldConfig.Defaults.Unit; unit != "short" {
		diagram.Y.Label.Text = unit
	}
	diagram.Y.Min = 0
	diagram.X.Min = float64(span.Start.Unix())
	diagram.X.Max = float64(span.End.Unix())
	diagram.X.Tick.Marker = plot.TimeTicks{Format: "15:04"}
	diagram.Legend.Top = true
	diagram.Legend.Left = true
	diagram.Add(plotter.NewGrid())
	lines := 0
	for _, target := range p.Targets {
		// Grafana expands $__rate_interval to 1m for a 15s scrape interval.
		value, _, _, err := server.QueryRange(ctx, strings.ReplaceAll(target.Expr, "$__rate_interval", "1m"), span)
		if err != nil {
			return nil, err
		}
		for _, series := range value.(model.Matrix) {
			var points plotter.XYs
			for _, sample := range series.Values {
				if y := float64(sample.Value); !math.IsNaN(y) && !math.IsInf(y, 0) {
					points = append(points, plotter.XY{X: float64(sample.Timestamp.Unix()), Y: y})
				}
			}
			if len(points) == 0 {
				continue
			}
			line, err := plotter.NewLine(points)
			if err != nil {
				return nil, err
			}
			line.Color = plotutil.Color(lines)
			lines++
			diagram.Add(line)
			diagram.Legend.Add(label.ReplaceAllStringFunc(target.LegendFormat, func(name string) string {
				return string(series.Metric[model.LabelName(label.FindStringSubmatch(name)[1])])
			}), line)
		}
	}
	if lines == 0 {
		diagram.Y.Max = 1
		diagram.Title.TextStyle.Color = color.Gray{Y: 128}
	}
	// Leave space for the legend.
	diagram.Y.Max *= 1.4
	return diagram, nil
}
