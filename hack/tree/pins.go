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
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
)

// kubernetesModule is the module at the root of the tree. Its go.mod lists the staging modules.
const kubernetesModule = "k8s.io/kubernetes"

// unserved are the staging modules that the module proxy does not serve for every release. Both are
// examples that nothing in Kubernetes imports, so the tree omits them.
var unserved = []string{
	"k8s.io/sample-cli-plugin",
	"k8s.io/sample-controller",
}

// composeFormat is part of the cache key of an upstream import. Increment it when the import logic
// changes, so that existing trees import upstream again.
const composeFormat = "3"

// overridesDir holds a module whose requirements raise the versions of upstream's dependencies. The
// import copies the module to the same path in the tree and adds it to the workspace.
const overridesDir = "hack/overrides"

// addedFiles maps each file that the import adds to upstream to its source in this repository.
var addedFiles = map[string]string{
	overridesDir + "/go.mod": overridesDir + "/go.mod",
	overridesDir + "/go.sum": overridesDir + "/go.sum",
	// Upstream's tests and generators need this module, which is not published.
	"hack/tools/go.mod":  "hack/tools/gotestsum/go.mod",
	"hack/tools/go.work": "hack/tools/gotestsum/go.work",
	"hack/tools/go.sum":  "hack/tools/gotestsum/go.sum",
}

// pins are the upstream module versions from go.mod and their checksums from go.sum.
type pins struct {
	// versions maps a module path to its version, for every k8s.io module of go.mod.
	versions map[string]string
	// sums maps a module to the h1: checksum of its content.
	sums map[module.Version]string
	// added maps each of addedFiles to its content.
	added map[string][]byte
}

// readPins reads the pins from go.mod and go.sum in root.
func readPins(root string) (*pins, error) {
	name := filepath.Join(root, "go.mod")
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	mod, err := modfile.Parse(name, data, nil)
	if err != nil {
		return nil, err
	}
	p := &pins{versions: map[string]string{}, sums: map[module.Version]string{}, added: map[string][]byte{}}
	for file, source := range addedFiles {
		if p.added[file], err = os.ReadFile(filepath.Join(root, source)); err != nil {
			return nil, err
		}
	}
	for _, r := range mod.Require {
		if strings.HasPrefix(r.Mod.Path, "k8s.io/") {
			p.versions[r.Mod.Path] = r.Mod.Version
		}
	}
	if p.versions[kubernetesModule] == "" {
		return nil, fmt.Errorf("go.mod does not pin %s (did 'go mod tidy' drop it? see docs/development/contributing.md)", kubernetesModule)
	}
	sums, err := os.ReadFile(filepath.Join(root, "go.sum"))
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(sums)) {
		if f := strings.Fields(line); len(f) == 3 && !strings.HasSuffix(f[1], "/go.mod") {
			p.sums[module.Version{Path: f[0], Version: f[1]}] = f[2]
		}
	}
	for _, m := range p.modules() {
		if p.sums[m] == "" {
			return nil, fmt.Errorf("go.sum has no checksum for %s: run 'go mod download %s' (see docs/development/contributing.md)", m, m)
		}
	}
	return p, nil
}

// modules lists the pinned modules, sorted by path.
func (p *pins) modules() []module.Version {
	var list []module.Version
	for path, version := range p.versions {
		list = append(list, module.Version{Path: path, Version: version})
	}
	module.Sort(list)
	return list
}

// release returns the Kubernetes version, such as v1.37.2.
func (p *pins) release() string {
	return p.versions[kubernetesModule]
}

// key returns a hash that identifies the pinned content.
func (p *pins) key() string {
	h := sha256.New()
	fmt.Fprintln(h, composeFormat)
	for _, m := range p.modules() {
		fmt.Fprintln(h, m.Path, m.Version, p.sums[m])
	}
	for _, file := range slices.Sorted(maps.Keys(p.added)) {
		h.Write(p.added[file])
	}
	return fmt.Sprintf("%x", h.Sum(nil))
}

// staging maps each staging module to its directory in the tree, using the replace directives in
// upstream's go.mod. It returns an error unless this repository pins every staging module at the
// version that matches the release.
func (p *pins) staging(kubernetes *modfile.File) (map[module.Version]string, error) {
	// Staging modules of Kubernetes v1.x.y are published as v0.x.y.
	want := "v0" + strings.TrimPrefix(p.release(), "v1")
	stagingDirs := map[module.Version]string{}
	var wrong []string
	for _, r := range kubernetes.Replace {
		stagingDir, local := strings.CutPrefix(r.New.Path, "./")
		if !local || slices.Contains(unserved, r.Old.Path) {
			continue
		}
		m := module.Version{Path: r.Old.Path, Version: p.versions[r.Old.Path]}
		if m.Version != want {
			wrong = append(wrong, m.Path)
		}
		stagingDirs[m] = stagingDir
	}
	if len(wrong) > 0 {
		return nil, fmt.Errorf("go.mod must pin these modules at %s to match %s %s: %s (see docs/development/contributing.md)",
			want, kubernetesModule, p.release(), strings.Join(wrong, ", "))
	}
	return stagingDirs, nil
}
