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
	"strings"
	"testing"
)

const seriesWithBackports = `
- message: Fix the numbers
  backport: {advisory: CVE-0000-1, release: v1.37.3}
  files: [pkg/numbers.go.patch]
- message: Fix the rest
  backport: {advisory: CVE-0000-2, release: v1.37.10}
  files: [pkg/, staging/]
`

func TestRebaseNamesObsoleteBackports(t *testing.T) {
	h := withOverlay(t)
	h.write(seriesFile, seriesWithBackports)
	h.must(h.rebase)

	h.pin(nextRelease())

	h.wantLines(h.fails(h.rebase),
		"resolve the following, then run the rebase again:",
		"  v1.37.3 has upstream's fix for CVE-0000-1: drop its commit from hack/tree/series.yaml, and delete its files: pkg/numbers.go.patch")
}

func TestPrintAdvisories(t *testing.T) {
	h := withOverlay(t)
	h.write(seriesFile, seriesWithBackports)

	if got, want := h.must(h.printAdvisories), "CVE-0000-1\nCVE-0000-2\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestVerifyRejectsBackportWithoutRelease(t *testing.T) {
	h := withOverlay(t)
	h.write(seriesFile, strings.Replace(seriesWithBackports, "v1.37.3", "next", 1))

	h.wantLines(h.fails(h.verify), `hack/tree/series.yaml: a backport needs an advisory, and a release such as v1.37.4, but has "CVE-0000-1" and "next"`, "problems found: 1")
}
