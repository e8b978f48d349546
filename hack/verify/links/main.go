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

// Command links checks links from Markdown files to files and headings in this repository. It skips
// external links so that the result does not depend on the availability of other sites.
//
// If the text of a link to a Go file names a test function (TestName) or an e2e spec (should ...),
// that file must define the test.
//
// Usage: links <directory> <file>...
package main

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/text"
)

func main() {
	if err := os.Chdir(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	var errs []error
	for _, name := range os.Args[2:] {
		errs = append(errs, check(name))
	}
	if err := errors.Join(errs...); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// document holds the links and anchors of a Markdown file.
type document struct {
	links []link
	// anchors are the URL fragments of the headings.
	anchors map[string]bool
}

// link is a link or an image.
type link struct {
	// target is the URL, as written in the file.
	target string
	text   string
}

func read(name string) (*document, error) {
	source, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	d := &document{anchors: map[string]bool{}}
	err = ast.Walk(goldmark.DefaultParser().Parse(text.NewReader(source)), func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if !entering {
			return ast.WalkContinue, nil
		}
		switch n := n.(type) {
		case *ast.Link:
			d.links = append(d.links, link{target: string(n.Destination), text: plainText(n, source)})
		case *ast.Image:
			d.links = append(d.links, link{target: string(n.Destination)})
		case *ast.Heading:
			d.addAnchor(string(n.Lines().Value(source)))
		}
		return ast.WalkContinue, nil
	})
	return d, err
}

// plainText returns the text of a node on one line, without formatting.
func plainText(n ast.Node, source []byte) string {
	var result strings.Builder
	if t, ok := n.(*ast.Text); ok {
		result.Write(t.Value(source))
		if t.SoftLineBreak() {
			result.WriteByte(' ')
		}
	}
	for child := n.FirstChild(); child != nil; child = child.NextSibling() {
		result.WriteString(plainText(child, source))
	}
	return result.String()
}

var notInAnchors = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)

// addAnchor adds the anchor that GitHub generates for a heading.
func (d *document) addAnchor(heading string) {
	name := strings.ReplaceAll(notInAnchors.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
	unique := name
	for i := 1; d.anchors[unique]; i++ {
		unique = fmt.Sprintf("%s-%d", name, i)
	}
	d.anchors[unique] = true
}

// check returns an error that lists the broken links in a file.
func check(name string) error {
	d, err := read(name)
	if err != nil {
		return err
	}
	var errs []error
	for _, link := range d.links {
		if err := follow(name, link); err != nil {
			errs = append(errs, fmt.Errorf("%s: broken link to %s: %w", name, link.target, err))
		}
	}
	return errors.Join(errs...)
}

// follow returns an error if the target of a link does not exist. from is the linking file.
func follow(from string, l link) error {
	u, err := url.Parse(l.target)
	if err != nil || u.Scheme != "" {
		return err
	}
	target := from
	if u.Path != "" {
		target = filepath.Join(filepath.Dir(from), u.Path)
	}
	if filepath.Ext(target) == ".go" {
		return checkGoFile(target, l.text)
	}
	if _, err := os.Stat(target); err != nil || u.Fragment == "" || filepath.Ext(target) != ".md" {
		return err
	}
	d, err := read(target)
	if err == nil && !d.anchors[u.Fragment] {
		err = fmt.Errorf("%s has no such heading", target)
	}
	return err
}

var testFunction = regexp.MustCompile(`^Test[A-Z_]\w*$`)

// checkGoFile returns an error if the file does not exist, or lacks the test that linkText names.
func checkGoFile(name, linkText string) error {
	source, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	if testFunction.MatchString(linkText) && !strings.Contains(string(source), "\nfunc "+linkText+"(") {
		return fmt.Errorf("%s has no test %s", name, linkText)
	}
	if strings.HasPrefix(linkText, "should ") && !strings.Contains(string(source), fmt.Sprintf("It(%q,", linkText)) {
		return fmt.Errorf("%s has no spec %q", name, linkText)
	}
	return nil
}
