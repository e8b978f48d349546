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
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
)

// budgetRows are the categories of the line budget, in table order. The first row is the code that
// has to be rebased for every upstream release.
var budgetRows = []string{
	"patches",
	"test patches",
	"patches, generated",
	"new files",
	"new tests",
	"new files, generated",
	"total",
}

// count holds the file and line totals of a category, or the size of the patch for path.
type count struct {
	path                  string
	files, added, removed int
}

// longestPatches is the number of patches that the budget lists by name.
const longestPatches = 5

// measure returns the line budget report, which has the overlay's line counts by category and the
// longest handwritten patches.
func measure(o *overlay, contents map[string][]byte) string {
	var (
		rows  = map[string]count{}
		sizes []count
	)
	add := func(row string, c count) {
		for _, row := range []string{row, "total"} {
			sum := rows[row]
			rows[row] = count{files: sum.files + 1, added: sum.added + c.added, removed: sum.removed + c.removed}
		}
	}
	for _, path := range slices.Sorted(maps.Keys(o.patches)) {
		p := o.patches[path]
		c := count{path: path}
		for _, h := range p.hunks {
			c.added += int(h.LinesAdded)
			c.removed += int(h.LinesDeleted)
		}
		if _, generated := p.field("Generated-by"); generated || isGenerated(path, contents[p.pre]) {
			add("patches, generated", c)
			continue
		}
		sizes = append(sizes, c)
		if isTest(path) {
			add("test patches", c)
		} else {
			add("patches", c)
		}
	}
	for path, file := range o.files {
		content := contents[file.hash]
		c := count{added: bytes.Count(content, []byte("\n"))}
		switch {
		case isGenerated(path, content):
			add("new files, generated", c)
		case isTest(path):
			add("new tests", c)
		default:
			add("new files", c)
		}
	}

	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(table, "%-22s\tfiles\tadded\tremoved\t\n", "line budget")
	for _, row := range budgetRows {
		fmt.Fprintf(table, "%-22s\t%d\t%d\t%d\t\n", row, rows[row].files, rows[row].added, rows[row].removed)
	}
	table.Flush()

	slices.SortStableFunc(sizes, func(a, b count) int { return b.added + b.removed - a.added - a.removed })
	if len(sizes) > 0 {
		b.WriteString("\nlongest patches\n")
	}
	for _, c := range sizes[:min(len(sizes), longestPatches)] {
		fmt.Fprintf(&b, "%+5d %5s  %s%s\n", c.added, fmt.Sprintf("-%d", c.removed), c.path, patchSuffix)
	}
	return b.String()
}

// isTest returns true if the path is test code or test data.
func isTest(path string) bool {
	return strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "test/") || strings.Contains(path, "/testdata/")
}
