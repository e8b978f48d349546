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

// Package monitoring tests the alerting rules and the dashboard in this directory.
package monitoring

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const tree = "../../../_output/tree"

// TestMetricsExist verifies that the source code defines every metric and label that the alerts and
// the dashboard use.
func TestMetricsExist(t *testing.T) {
	defined := map[string][]string{}
	for _, dir := range []string{
		"pkg/kubelet/metrics",
		"staging/src/k8s.io/apiserver/pkg/admission/metrics",
		"staging/src/k8s.io/apiserver/pkg/endpoints/metrics",
	} {
		maps.Copy(defined, definedMetrics(t, filepath.Join(tree, dir)))
	}
	for _, file := range []string{"alerts.yaml", "alerts_test.yaml", "dashboard.json"} {
		t.Run(file, func(t *testing.T) {
			content, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			used := usedMetrics(string(content))
			if len(used) == 0 {
				t.Error("no metrics found")
			}
			for metric, labels := range used {
				known, ok := defined[metric]
				if !ok {
					t.Errorf("metric %s is not defined", metric)
					continue
				}
				for _, label := range labels {
					// Prometheus adds the instance label at scrape time.
					if label != "instance" && !slices.Contains(known, label) {
						t.Errorf("metric %s has no label %s; its labels are %q", metric, label, known)
					}
				}
			}
		})
	}
}

var (
	selector = regexp.MustCompile(`\b((?:kubelet|apiserver)_\w+)(?:\{([^}]*)\})?`)
	matcher  = regexp.MustCompile(`(\w+) *(?:=|!=|=~|!~) *\\?"`)
	grouping = regexp.MustCompile(`\b(?:by|on) \(([^)]*)\)`)
	word     = regexp.MustCompile(`\w+`)
)

// usedMetrics maps each metric in the PromQL text to the labels that select or group it.
func usedMetrics(text string) map[string][]string {
	used := map[string][]string{}
	for _, s := range selector.FindAllStringSubmatch(text, -1) {
		labels := used[s[1]]
		for _, m := range matcher.FindAllStringSubmatch(s[2], -1) {
			labels = append(labels, m[1])
		}
		used[s[1]] = labels
	}
	for _, at := range grouping.FindAllStringSubmatchIndex(text, -1) {
		// A grouping clause applies to the next metric in the text.
		if s := selector.FindStringSubmatch(text[at[1]:]); s != nil {
			used[s[1]] = append(used[s[1]], word.FindAllString(text[at[2]:at[3]], -1)...)
		}
	}
	return used
}

var constructor = regexp.MustCompile(`^New(Counter|Gauge|Histogram)(Vec)?$`)

// definedMetrics maps each series name that the Go package in dir defines to its labels.
func definedMetrics(t *testing.T, dir string) map[string][]string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no Go files found in %s (%v); run: make tree", dir, err)
	}
	constants := map[string]string{}
	var calls []*ast.CallExpr
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.ValueSpec:
				for i, value := range n.Values {
					constants[n.Names[i].Name] = stringValue(value, nil)
				}
			case *ast.CallExpr:
				if f, ok := n.Fun.(*ast.SelectorExpr); ok && constructor.MatchString(f.Sel.Name) {
					calls = append(calls, n)
				}
			}
			return true
		})
	}

	defined := map[string][]string{}
	for _, call := range calls {
		options, ok := call.Args[0].(*ast.UnaryExpr)
		if !ok {
			continue
		}
		parts := map[string]string{}
		for _, field := range options.X.(*ast.CompositeLit).Elts {
			field := field.(*ast.KeyValueExpr)
			parts[field.Key.(*ast.Ident).Name] = stringValue(field.Value, constants)
		}
		name := strings.TrimLeft(parts["Namespace"]+"_"+parts["Subsystem"]+"_"+parts["Name"], "_")
		labels := []string{}
		if len(call.Args) > 1 {
			for _, label := range call.Args[1].(*ast.CompositeLit).Elts {
				labels = append(labels, stringValue(label, constants))
			}
		}
		if strings.HasPrefix(call.Fun.(*ast.SelectorExpr).Sel.Name, "NewHistogram") {
			defined[name+"_bucket"] = append(labels, "le")
			defined[name+"_sum"] = labels
			defined[name+"_count"] = labels
		} else {
			defined[name] = labels
		}
	}
	return defined
}

// stringValue returns the value of a string literal or string constant, or "" for other
// expressions.
func stringValue(e ast.Expr, constants map[string]string) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		s, _ := strconv.Unquote(e.Value)
		return s
	case *ast.Ident:
		return constants[e.Name]
	}
	return ""
}
