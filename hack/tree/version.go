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
	"os"
	"path/filepath"
	"strings"
)

// versionSuffixFile has the part of this project's version that follows upstream's version.
const versionSuffixFile = "build/version-suffix"

// version returns this project's version, such as v1.37.3+dynamic.1.
func (w *workspace) version() (string, error) {
	pins, err := readPins(w.root)
	if err != nil {
		return "", err
	}
	suffix, err := os.ReadFile(filepath.Join(w.root, versionSuffixFile))
	return pins.release() + strings.TrimSpace(string(suffix)), err
}

// tagVersion makes this project's version the only version tag of commit. Upstream's build scripts
// stamp that tag into the binaries.
func (w *workspace) tagVersion(g git, commit string) error {
	version, err := w.version()
	if err != nil {
		return err
	}
	tags, err := g.run("tag", "--list", "--points-at="+commit, "v*")
	if err != nil || strings.TrimSpace(tags) == version {
		return err
	}
	if _, err := g.run(append([]string{"tag", "--delete"}, strings.Fields(tags)...)...); err != nil {
		return err
	}
	_, err = g.run("tag", "--force", "--message=Kubernetes with Dynamic Containers", version, commit)
	return err
}
