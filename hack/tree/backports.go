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

	"golang.org/x/mod/semver"
)

// backport identifies a security fix that the overlay has until it moves to a release with that
// fix.
type backport struct {
	Advisory string `json:"advisory"`
	Release  string `json:"release"`
}

func (b *backport) isValid() bool {
	return b.Advisory != "" && semver.IsValid(b.Release)
}

// obsoleteBackports returns an instruction for each backport whose fix is in the release. A rebase
// cannot find those by their content, because upstream's code differs from the patches.
func obsoleteBackports(parts []part, release string) []string {
	var todo []string
	for _, p := range parts {
		if p.Backport != nil && semver.Compare(release, p.Backport.Release) >= 0 {
			todo = append(todo, fmt.Sprintf("%s has upstream's fix for %s: drop its commit from %s, and delete its files: %s",
				release, p.Backport.Advisory, seriesFile, strings.Join(p.Files, " ")))
		}
	}
	return todo
}

// printAdvisories prints each advisory that the overlay fixes.
func (w *workspace) printAdvisories() error {
	parts, err := readParts(w.root)
	for _, p := range parts {
		if p.Backport != nil {
			w.printf("%s\n", p.Backport.Advisory)
		}
	}
	return err
}
