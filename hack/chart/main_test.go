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
	"io"
	"strings"
	"testing"
)

func TestDraw(t *testing.T) {
	const labels = `"labels": {"scenario": "plain", "operation": "add", "stage": "first instruction"}`
	var svg strings.Builder
	report := `{"dataItems": [{"data": {"Perc50": 82}, "unit": "ms", ` + labels + `}, {"data": {"Perc50": 2}, "unit": "ratio to floor", ` + labels + `}]}`
	if err := draw(strings.NewReader(report), &svg); err != nil {
		t.Fatal(err)
	}
	if got := svg.String(); strings.Count(got, "Added container") != 1 || !strings.Contains(got, "(82 ms)") {
		t.Errorf("want one bar of 82 ms, got:\n%s", got)
	}
	if err := draw(strings.NewReader("{}"), io.Discard); err == nil || !strings.Contains(err.Error(), "no results") {
		t.Errorf("want an error that the report has no results, got: %v", err)
	}
}
