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

// Command sbom prints a reproducible SPDX 2.3 document that lists the given binaries and the Go
// modules in their build information. With -licenses, it also collects the license files of those
// modules.
package main

import (
	"crypto/sha256"
	"debug/buildinfo"
	"flag"
	"fmt"
	"hash"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
	"time"

	"github.com/spdx/tools-golang/json"
	"github.com/spdx/tools-golang/spdx"
	"github.com/spdx/tools-golang/spdx/v2/common"
	"golang.org/x/mod/module"
)

func main() {
	version := flag.String("version", "", "the version of the binaries and of the modules built from the composed tree")
	epoch := flag.Int64("epoch", 0, "the build time, in seconds since the Unix epoch")
	licenses := flag.String("licenses", "", "the output directory for license files")
	debian := flag.String("debian", "", "the Debian packages in the images, as a space-separated list of name=version")
	flag.Parse()
	d, err := describe(*version, time.Unix(*epoch, 0), flag.Args(), strings.Fields(*debian))
	if err == nil {
		err = json.Write(&d.Document, os.Stdout, json.Indent("  "))
	}
	if err == nil && *licenses != "" {
		err = copyLicenses(d.modules, *licenses)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "sbom:", err)
		os.Exit(1)
	}
}

// describe returns the document for the given binaries and Debian packages (name=version).
func describe(version string, created time.Time, binaries, debian []string) (*document, error) {
	d := &document{version: version, packages: map[common.ElementID]bool{}, contentHash: sha256.New()}
	d.DataLicense = spdx.DataLicense
	d.SPDXVersion = spdx.Version
	d.SPDXIdentifier = "DOCUMENT"
	d.DocumentName = "kubernetes-" + version
	d.CreationInfo = &spdx.CreationInfo{
		Created:  created.UTC().Format(time.RFC3339),
		Creators: []common.Creator{{CreatorType: "Tool", Creator: "build/sbom"}},
	}
	for _, binary := range binaries {
		if err := d.addBinary(binary); err != nil {
			return nil, fmt.Errorf("%s: %w", binary, err)
		}
	}
	for _, p := range debian {
		name, version, _ := strings.Cut(p, "=")
		fmt.Fprintln(d.contentHash, p)
		d.relate("DOCUMENT", common.TypeRelationshipDescribe, d.add(dependency("deb/debian", name, version), "debian-"+name))
	}
	// SPDX requires a unique namespace for each document.
	d.DocumentNamespace = fmt.Sprintf("https://spdx.org/spdxdocs/dynamic-containers-%s-%x", version, d.contentHash.Sum(nil)[:16])
	return d, nil
}

type document struct {
	spdx.Document
	version string
	// packages is the set of package IDs in the document.
	packages map[common.ElementID]bool
	// modules are the dependencies from the module cache, whose licenses must be collected.
	modules []module.Version
	// contentHash covers the content of all binaries and the versions of the Debian packages.
	contentHash hash.Hash
}

// addBinary adds a binary and the modules that it contains.
func (d *document) addBinary(path string) error {
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	sum := fmt.Sprintf("%x", sha256.Sum256(data))
	fmt.Fprintln(d.contentHash, sum)
	name := filepath.Base(path)
	binary := d.add(&spdx.Package{
		PackageName:           name,
		PackageVersion:        d.version,
		PackageFileName:       name,
		PackageChecksums:      []common.Checksum{{Algorithm: common.SHA256, Value: sum}},
		PrimaryPackagePurpose: "APPLICATION",
	}, "program-"+name)
	d.relate("DOCUMENT", common.TypeRelationshipDescribe, binary)

	stdlib := &debug.Module{Path: "stdlib", Version: strings.TrimPrefix(info.GoVersion, "go")}
	for _, m := range append(info.Deps, &info.Main, stdlib) {
		if m.Replace != nil {
			m = m.Replace
		}
		version := m.Version
		switch {
		case version == "(devel)":
			version = d.version
		case m != stdlib:
			d.modules = append(d.modules, module.Version{Path: m.Path, Version: version})
		}
		d.relate(binary, common.TypeRelationshipContains, d.add(dependency("golang", m.Path, version), "module-"+m.Path+"-"+version))
	}
	return nil
}

// dependency returns a package with a package URL, which vulnerability scanners use to identify it.
func dependency(kind, name, version string) *spdx.Package {
	return &spdx.Package{
		PackageName:    name,
		PackageVersion: version,
		PackageExternalReferences: []*spdx.PackageExternalReference{{
			Category: common.CategoryPackageManager,
			RefType:  common.TypePackageManagerPURL,
			Locator:  "pkg:" + kind + "/" + name + "@" + url.QueryEscape(version),
		}},
	}
}

var notInID = regexp.MustCompile(`[^a-zA-Z0-9.-]+`)

// add adds a package unless the document already has it, and returns the package's ID.
func (d *document) add(p *spdx.Package, id string) common.ElementID {
	p.PackageSPDXIdentifier = common.ElementID(notInID.ReplaceAllString(id, "-"))
	if !d.packages[p.PackageSPDXIdentifier] {
		d.packages[p.PackageSPDXIdentifier] = true
		const unknown = "NOASSERTION"
		p.PackageDownloadLocation = unknown
		p.PackageLicenseConcluded = unknown
		p.PackageLicenseDeclared = unknown
		p.PackageCopyrightText = unknown
		d.Packages = append(d.Packages, p)
	}
	return p.PackageSPDXIdentifier
}

func (d *document) relate(a common.ElementID, relationship string, b common.ElementID) {
	d.Relationships = append(d.Relationships, &spdx.Relationship{
		RefA: common.DocElementID{ElementRefID: a}, Relationship: relationship, RefB: common.DocElementID{ElementRefID: b},
	})
}
