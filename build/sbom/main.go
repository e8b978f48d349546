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

// Command sbom prints what programs are made of, as an SPDX 2.3 document: each program, and the Go modules that the
// linker wrote down in it. The same programs give the same bytes. With -licenses it also gathers what these modules are
// licensed under.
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
	version := flag.String("version", "", "the version of the programs, and of the modules that are built from the same sources")
	epoch := flag.Int64("epoch", 0, "when they were made, in seconds since 1970")
	licenses := flag.String("licenses", "", "the directory that receives the license files")
	debian := flag.String("debian", "", "the Debian packages in the images: name=version, with spaces between them")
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

// describe makes the document of the programs in the given files, and of Debian packages, each as name=version.
func describe(version string, created time.Time, programs, debian []string) (*document, error) {
	d := &document{version: version, packages: map[common.ElementID]bool{}, names: sha256.New()}
	d.DataLicense, d.SPDXVersion, d.SPDXIdentifier = spdx.DataLicense, spdx.Version, "DOCUMENT"
	d.DocumentName = "kubernetes-" + version
	d.CreationInfo = &spdx.CreationInfo{
		Created:  created.UTC().Format(time.RFC3339),
		Creators: []common.Creator{{CreatorType: "Tool", Creator: "build/sbom"}},
	}
	for _, program := range programs {
		if err := d.addProgram(program); err != nil {
			return nil, fmt.Errorf("%s: %w", program, err)
		}
	}
	for _, p := range debian {
		name, version, _ := strings.Cut(p, "=")
		fmt.Fprintln(d.names, p)
		d.relate("DOCUMENT", common.TypeRelationshipDescribe, d.add(dependency("deb/debian", name, version), "debian-"+name))
	}
	// A name that no other document has.
	d.DocumentNamespace = fmt.Sprintf("https://spdx.org/spdxdocs/dynamic-containers-%s-%x", version, d.names.Sum(nil)[:16])
	return d, nil
}

type document struct {
	spdx.Document
	version string
	// packages are those that are in the document.
	packages map[common.ElementID]bool
	// modules are those that were downloaded.
	modules []module.Version
	// names hashes the content of all programs, and the versions of Debian packages.
	names hash.Hash
}

// addProgram adds a program and the modules in it.
func (d *document) addProgram(path string) error {
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	sum := fmt.Sprintf("%x", sha256.Sum256(data))
	fmt.Fprintln(d.names, sum)
	name := filepath.Base(path)
	program := d.add(&spdx.Package{
		PackageName:           name,
		PackageVersion:        d.version,
		PackageFileName:       name,
		PackageChecksums:      []common.Checksum{{Algorithm: common.SHA256, Value: sum}},
		PrimaryPackagePurpose: "APPLICATION",
	}, "program-"+name)
	d.relate("DOCUMENT", common.TypeRelationshipDescribe, program)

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
		d.relate(program, common.TypeRelationshipContains, d.add(dependency("golang", m.Path, version), "module-"+m.Path+"-"+version))
	}
	return nil
}

// dependency returns a package with its package URL, by which scanners know it.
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

// add adds a package, unless it is there.
func (d *document) add(p *spdx.Package, id string) common.ElementID {
	p.PackageSPDXIdentifier = common.ElementID(notInID.ReplaceAllString(id, "-"))
	if !d.packages[p.PackageSPDXIdentifier] {
		d.packages[p.PackageSPDXIdentifier] = true
		const unknown = "NOASSERTION"
		p.PackageDownloadLocation, p.PackageLicenseConcluded, p.PackageLicenseDeclared, p.PackageCopyrightText = unknown, unknown, unknown, unknown
		d.Packages = append(d.Packages, p)
	}
	return p.PackageSPDXIdentifier
}

func (d *document) relate(a common.ElementID, how string, b common.ElementID) {
	d.Relationships = append(d.Relationships, &spdx.Relationship{
		RefA: common.DocElementID{ElementRefID: a}, Relationship: how, RefB: common.DocElementID{ElementRefID: b},
	})
}
