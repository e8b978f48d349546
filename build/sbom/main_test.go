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
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/spdx/tools-golang/json"
	"github.com/spdx/tools-golang/spdx"
	"golang.org/x/mod/module"
)

func TestDescribe(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	document := func() string {
		d, err := describe("v1.37.2+dynamic.1", time.Unix(0, 0), []string{self}, []string{"libc6=2.36-9+deb12u1"})
		if err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		if err := json.Write(&d.Document, &out); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	text := document()
	if text != document() {
		t.Error("the same binary produced different documents")
	}

	d, err := json.Read(bytes.NewBufferString(text))
	if err != nil {
		t.Fatal(err)
	}
	versions := map[string]string{}
	for _, p := range d.Packages {
		versions[p.PackageName] = p.PackageVersion
	}
	if got := versions["stdlib"]; "go"+got != runtime.Version() {
		t.Errorf("want the standard library of %s, got %q", runtime.Version(), got)
	}
	if versions["github.com/spdx/tools-golang"] == "" {
		t.Errorf("a module of the binary is missing: %v", versions)
	}
	if url := "pkg:deb/debian/libc6@2.36-9%2Bdeb12u1"; !strings.Contains(text, url) {
		t.Errorf("%s is missing", url)
	}
	described := 0
	for _, r := range d.Relationships {
		if r.RefA.ElementRefID == "DOCUMENT" && r.Relationship == "DESCRIBES" {
			described++
		}
	}
	if described != 2 || d.SPDXVersion != spdx.Version {
		t.Errorf("want a document of version %s that describes a binary and a package, got %s, %d", spdx.Version, d.SPDXVersion, described)
	}
}

func TestDescribeRejectsNonBinary(t *testing.T) {
	if _, err := describe("v1", time.Now(), []string{"main.go"}, nil); err == nil {
		t.Error("want an error for a source file")
	}
}

func TestCopyLicenses(t *testing.T) {
	dir := t.TempDir()
	if err := copyLicenses([]module.Version{{Path: "github.com/spdx/tools-golang", Version: "v0.5.7"}}, dir); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"golang.org/std/LICENSE", "github.com/spdx/tools-golang/LICENSE.code"} {
		if data, err := os.ReadFile(filepath.Join(dir, name)); err != nil || len(data) == 0 {
			t.Errorf("%s: %d bytes, error %v", name, len(data), err)
		}
	}
	if err := copyLicenses([]module.Version{{Path: "example.com/nowhere", Version: "v1.0.0"}}, dir); err == nil {
		t.Error("want an error for a module without a license")
	}
}
