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
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// report prints the patches grouped by outcome. The error lists the remaining manual work.
func (w *workspace) report(t *tree, patches []*rebased) error {
	files := 0
	for _, p := range patches {
		if p.isFile() {
			files++
		}
	}
	w.printf("%d patches for upstream %s\n", len(patches)-files, t.release)
	byOutcome := make([][]*rebased, len(outcomes))
	var results []string
	for _, p := range patches {
		byOutcome[p.outcome] = append(byOutcome[p.outcome], p)
		results = append(results, p.result.hash)
	}
	contents, err := t.contents(results)
	if err != nil {
		return err
	}
	parts, err := readParts(w.root)
	if err != nil {
		return err
	}
	todo := obsoleteBackports(parts, t.release)
	for outcome, patches := range byOutcome {
		if len(patches) == 0 {
			continue
		}
		about := outcomes[outcome]
		w.printf("\n%s: %d\n", about.title, len(patches))
		if about.todo != "" {
			todo = append(todo, fmt.Sprintf("%d: %s: %s", len(patches), about.title, about.todo))
		}
		for _, p := range patches {
			w.printRebased(p, string(contents[p.result.hash]))
		}
	}
	if len(todo) > 0 {
		return errors.New("\nresolve the following, then run the rebase again:\n  " + strings.Join(todo, "\n  "))
	}
	return nil
}

// printRebased prints the report entry for one patch, including a summary of its conflicts.
func (w *workspace) printRebased(p *rebased, result string) {
	switch {
	case p.outcome == unchanged:
		return
	case p.isFile():
		w.printf("  %s\n", p.path)
	case p.to != p.path:
		w.printf("  %s%s, was %s\n", p.to, patchSuffix, p.path)
	default:
		w.printf("  %s%s\n", p.path, patchSuffix)
	}
	switch p.outcome {
	case conflictGenerated:
		command, _ := p.field("Generated-by")
		w.printf("      %s\n", command)
	case conflict:
		for _, c := range findConflicts(result) {
			w.printf("    line %d\n%s%s", c.line, summarizeSide("upstream", c.before, c.upstream), summarizeSide("patch", c.before, c.patched))
		}
	}
}

// conflictRegion is a part of a file that both upstream and a patch changed.
type conflictRegion struct {
	line                      int
	upstream, before, patched []string
}

var conflictRegionPattern = regexp.MustCompile(`(?ms)^<<<<<<< [^\n]*\n(.*?)^\|\|\|\|\|\|\| [^\n]*\n(.*?)^=======\n(.*?)^>>>>>>> `)

// findConflicts returns the regions between conflict markers.
func findConflicts(content string) []conflictRegion {
	var list []conflictRegion
	for _, at := range conflictRegionPattern.FindAllStringSubmatchIndex(content, -1) {
		side := func(i int) []string { return slices.Collect(strings.Lines(content[at[2*i]:at[2*i+1]])) }
		list = append(list, conflictRegion{
			line:     1 + strings.Count(content[:at[0]], "\n"),
			upstream: side(1), before: side(2), patched: side(3),
		})
	}
	return list
}

// summaryLines is the maximum number of lines shown for each side of a conflict.
const summaryLines = 4

// summarizeSide formats the first lines that one side of a conflict removed and added.
func summarizeSide(label string, before, after []string) string {
	var lines []string
	show := func(sign string, from, without []string) {
		for _, line := range from {
			if text := strings.TrimSpace(line); text != "" && !slices.Contains(without, line) {
				lines = append(lines, sign+" "+text)
			}
		}
	}
	show("-", before, after)
	show("+", after, before)
	var b strings.Builder
	for i, line := range lines {
		if i == summaryLines {
			fmt.Fprintf(&b, "      %-8s ... %d more lines\n", "", len(lines)-i)
			break
		}
		fmt.Fprintf(&b, "      %-8s %s\n", label, line)
		label = ""
	}
	return b.String()
}
