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
	"go/format"
	"go/scanner"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/bluekeyes/go-gitdiff/gitdiff"
)

var (
	moreThanOneSentence = regexp.MustCompile(`[.!?] +[A-Z]`)
	headerLine          = regexp.MustCompile(`^(Why|KEP|Generated-by):`)
	conflictMarker      = regexp.MustCompile(`(?m)^\+?(<<<<<<<|>>>>>>>) `)
	importSpecs         = regexp.MustCompile(`^(\s*([\w.]+[ \t]+)?"[^"\n]+"\n|\s)*$`)
	licenseHeader       = regexp.MustCompile(`^(//go:build [^\n]+\n\n)?/\*\nCopyright (20\d\d )?The Kubernetes Authors\.\n\nLicensed under the Apache License, Version 2\.0 `)
)

// lintPatch returns the style problems of a patch. upstream is the content of the unpatched file.
func lintPatch(p *patch, upstream []byte) []string {
	problems := lintHeader(p)
	_, generated := p.field("Generated-by")
	if !generated && isGenerated(p.path, upstream) {
		problems = append(problems, "changes a generated file: the header must contain 'Generated-by: <command>'")
		generated = true
	}
	if conflictMarker.MatchString(p.diff) {
		problems = append(problems, "has conflict markers: resolve them in the tree, then 'make save'")
	}
	for _, h := range p.hunks {
		if generated || p.deletes {
			continue
		}
		if kind := cosmeticChange(p.path, h); kind != "" {
			problems = append(problems, fmt.Sprintf("%s changes only %s", strings.TrimSpace(h.Header()), kind))
		}
	}
	return problems
}

// lintHeader returns the problems with the Why, KEP and Generated-by lines of a patch.
func lintHeader(p *patch) []string {
	var problems []string
	switch why, _ := p.field("Why"); {
	case why == "":
		problems = append(problems, "the header must contain 'Why: <one sentence>'")
	case !strings.HasSuffix(why, "."):
		problems = append(problems, "'Why:' must be a sentence that ends with a period")
	case moreThanOneSentence.MatchString(why):
		problems = append(problems, "'Why:' must be one sentence")
	}
	if kep, _ := p.field("KEP"); kep == "" {
		problems = append(problems, "the header must contain 'KEP: <section>', or 'KEP: correctness'")
	}
	if by, ok := p.field("Generated-by"); ok && by == "" {
		problems = append(problems, "'Generated-by:' must name the command")
	}
	text, hasEmptyLine := strings.CutSuffix(p.header, "\n\n")
	if !hasEmptyLine {
		problems = append(problems, "an empty line must follow the header")
	}
	seen := map[string]bool{}
	for line := range strings.SplitSeq(strings.TrimSpace(text), "\n") {
		key := headerLine.FindString(line)
		if key == "" || seen[key] {
			problems = append(problems, fmt.Sprintf("the header allows one Why, one KEP and one optional Generated-by line, found %q", line))
		}
		seen[key] = true
	}
	return problems
}

// cosmeticChange returns a description of the hunk if it changes only whitespace, comments or the
// order of imports. It returns "" for any other hunk.
func cosmeticChange(name string, h *gitdiff.TextFragment) string {
	removed := side(h, gitdiff.OpDelete)
	added := side(h, gitdiff.OpAdd)
	if slices.Equal(strings.Fields(removed), strings.Fields(added)) {
		return "whitespace"
	}
	if path.Ext(name) != ".go" {
		return ""
	}
	// Comments on API types are the published API documentation and are inputs to generators.
	if path.Base(name) != "types.go" && slices.Equal(tokens(removed), tokens(added)) {
		return "comments or whitespace"
	}
	sorted := func(s string) []string { return slices.Sorted(slices.Values(strings.Fields(s))) }
	if importSpecs.MatchString(removed+added) && slices.Equal(sorted(removed), sorted(added)) {
		return "the order of imports"
	}
	return ""
}

// tokens returns the tokens of a Go fragment, except automatically inserted semicolons and comments
// that are not directives. The fragment does not need to parse.
func tokens(src string) []string {
	var (
		list []string
		s    scanner.Scanner
	)
	file := token.NewFileSet().AddFile("", -1, len(src))
	s.Init(file, []byte(src), func(token.Position, string) {}, scanner.ScanComments)
	for {
		switch _, tok, lit := s.Scan(); {
		case tok == token.EOF:
			return list
		case tok == token.SEMICOLON && lit == "\n":
		case tok == token.COMMENT && !directive.MatchString(lit):
		default:
			list = append(list, tok.String()+" "+lit)
		}
	}
}

var directive = regexp.MustCompile(`^//(go:|nolint| ?\+)`)

// side returns the lines that a hunk removes or adds, depending on op.
func side(h *gitdiff.TextFragment, op gitdiff.LineOp) string {
	var b strings.Builder
	for _, line := range h.Lines {
		if line.Op == op {
			b.WriteString(line.Line)
		}
	}
	return b.String()
}

// lintFile returns the problems of a file that this project adds.
func lintFile(name string, content []byte) []string {
	var problems []string
	if conflictMarker.Match(content) {
		problems = append(problems, "has conflict markers")
	}
	if path.Ext(name) != ".go" || strings.Contains(name, "/testdata/") {
		return problems
	}
	if !licenseHeader.Match(content) {
		problems = append(problems, "must start with the license header of The Kubernetes Authors, as in hack/boilerplate/boilerplate.go.txt of the tree")
	}
	formatted, err := format.Source(content)
	if err != nil {
		problems = append(problems, err.Error())
	} else if !bytes.Equal(formatted, content) {
		problems = append(problems, "is not formatted: run gofmt")
	}
	return problems
}

// generatedLine matches the marker comment of a generated file. The pattern is looser than
// https://go.dev/s/generatedcode because protobuf files and validation tests use variants.
var generatedLine = regexp.MustCompile(`(?m)^\W*(Code|This file was) (auto)?generated\b`)

// isGenerated returns true if the file's name or header comment marks it as generated.
func isGenerated(name string, content []byte) bool {
	base := path.Base(name)
	switch {
	case strings.HasPrefix(base, "zz_generated"), strings.HasSuffix(base, ".pb.go"), base == "generated.proto",
		base == "types_swagger_doc_generated.go", strings.HasPrefix(name, "api/openapi-spec/"), strings.HasPrefix(name, "api/discovery/"):
		return true
	}
	return generatedLine.Match(content[:min(len(content), 2000)])
}
