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
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
)

// upstreamMessage is the format of the first commit's message. Readers of a fork learn from it what
// writeCheckout does.
const upstreamMessage = `upstream %s

Kubernetes as published in its Go modules, which omit symbolic links and
nested modules. This commit also differs from upstream's tag in these ways:

- sample-cli-plugin and sample-controller are omitted.
- hack/overrides raises the versions of vulnerable dependencies.
- hack/tools provides only goimports and gotestsum.
- vendor is the output of 'go work vendor'.
- hack/lib/version.sh accepts commits after a tag that has build metadata.

Pins: %s
`

// writeCheckout creates a vendored Kubernetes checkout in the new directory dir. modules has the
// directory of each pinned module.
func writeCheckout(dir string, p *pins, modules map[module.Version]string) error {
	if err := verifyModules(p, modules); err != nil {
		return fmt.Errorf("importing upstream %s: %w", p.release(), err)
	}
	if err := copyModules(dir, p, modules); err != nil {
		return err
	}
	err := errors.Join(
		os.Symlink("build/root/Makefile", filepath.Join(dir, "Makefile")),
		editFile(dir, "go.mod", adjustModule),
		editFile(dir, "go.work", adjustWorkspace),
		editFile(dir, "hack/lib/version.sh", allowBuildMetadata),
	)
	if err != nil {
		return err
	}
	// Vendoring without the overlay ensures that the overlay imports only what upstream vendors.
	vendor := exec.Command("go", "work", "vendor")
	vendor.Dir = dir
	vendor.Env = append(vendor.Environ(), "GOWORK="+filepath.Join(dir, "go.work"))
	if out, err := vendor.CombinedOutput(); err != nil {
		return fmt.Errorf("go work vendor: %w: %s", err, bytes.TrimSpace(out))
	}
	return nil
}

// copyModules copies Kubernetes, its staging modules and addedFiles into dir.
func copyModules(dir string, p *pins, modules map[module.Version]string) error {
	kubernetes := modules[module.Version{Path: kubernetesModule, Version: p.release()}]
	data, err := os.ReadFile(filepath.Join(kubernetes, "go.mod"))
	if err != nil {
		return err
	}
	mod, err := modfile.Parse("go.mod", data, nil)
	if err != nil {
		return fmt.Errorf("%s: %w", kubernetesModule, err)
	}
	stagingDirs, err := p.staging(mod)
	if err != nil {
		return err
	}
	if err := os.CopyFS(dir, os.DirFS(kubernetes)); err != nil {
		return err
	}
	for m, stagingDir := range stagingDirs {
		if err := os.CopyFS(filepath.Join(dir, stagingDir), os.DirFS(modules[m])); err != nil {
			return err
		}
	}
	for name, data := range p.added {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// editFile replaces the content of a file in dir with the result of edit.
func editFile(dir, name string, edit func([]byte) ([]byte, error)) error {
	data, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	if data, err = edit(data); err != nil {
		return fmt.Errorf("upstream's %s: %w", name, err)
	}
	return os.WriteFile(filepath.Join(dir, name), data, 0o644)
}

// adjustModule removes the unserved modules from go.mod.
func adjustModule(data []byte) ([]byte, error) {
	mod, err := modfile.Parse("go.mod", data, nil)
	if err != nil {
		return nil, err
	}
	for _, name := range unserved {
		if err := errors.Join(mod.DropReplace(name, ""), mod.DropRequire(name)); err != nil {
			return nil, err
		}
	}
	mod.Cleanup()
	return mod.Format()
}

// adjustWorkspace removes the unserved modules from go.work, and adds the overrides module.
func adjustWorkspace(data []byte) ([]byte, error) {
	work, err := modfile.ParseWork("go.work", data, nil)
	if err != nil {
		return nil, err
	}
	for _, name := range unserved {
		if err := work.DropUse("./staging/src/" + name); err != nil {
			return nil, err
		}
	}
	work.AddNewUse("./"+overridesDir, "")
	work.Cleanup()
	return modfile.Format(work.Syntax), nil
}

// allowBuildMetadata edits hack/lib/version.sh. For a commit after the tag v1.37.3+dynamic.1, that
// script would append "+<hash>", and then fail the build because the version has two plus signs.
func allowBuildMetadata(script []byte) ([]byte, error) {
	const isAfterTag = `[[ "${DASHES_IN_VERSION}" == `
	if !bytes.Contains(script, []byte(isAfterTag)) {
		return nil, fmt.Errorf("the condition %s... is missing: update allowBuildMetadata in hack/tree", isAfterTag)
	}
	return bytes.ReplaceAll(script, []byte(isAfterTag), []byte(`[[ "${KUBE_GIT_VERSION}" != *+* ]] && `+isAfterTag)), nil
}
