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
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

// docsDir has the documentation. The fork has it at the same path, so that the links between pages
// and the references in comments stay valid.
const docsDir = "docs"

const docsMessage = `docs: describe dynamic containers

Start with docs/concepts/overview.md. The pages are exported from the overlay repository, so change
them there.
`

// forkNotice precedes upstream's README in the fork.
const forkNotice = `> This fork adds Dynamic Containers (KEP-5972) to Kubernetes. Read
> [how it works](docs/development/design.md), its [guarantees](docs/reference/guarantees.md),
> the [map from the KEP to the code](docs/reference/kep-5972.md), or the
> [overview](docs/concepts/overview.md).
> The commands on those pages, and in test/dynamic_*, belong to the overlay repository from which
> this fork was exported. To build the fork and start a cluster, use
> [upstream's commands](docs/development/fork.md#upstreams-commands).

`

// forkPage is the only page whose commands are meant for the fork.
const forkPage = docsDir + "/development/fork.md"

// pageNotice returns the text that precedes a page in the fork. A reader can arrive at any page,
// and in the fork, commands such as 'make release' run upstream's scripts of the same name.
func pageNotice(page string) string {
	if page == forkPage {
		return ""
	}
	root := strings.Repeat("../", strings.Count(page, "/"))
	return `> This page was exported from the overlay repository. Only that repository has its make targets,
> scripts, kubectl plugin and integrations. See [Work in a fork](` + root + forkPage + `).

`
}

// markdownLink matches an inline link. The groups are its text, its path and its fragment.
var markdownLink = regexp.MustCompile(`\[([^\[\]]*)\]\(([^()#\s]+)(#[^()\s]*)?\)`)

// commitDocs adds a commit with the documentation to the fork.
func (w *workspace) commitDocs(fork git) error {
	if err := os.CopyFS(filepath.Join(fork.dir, docsDir), os.DirFS(filepath.Join(w.root, docsDir))); err != nil {
		return err
	}
	err := fs.WalkDir(os.DirFS(w.root), docsDir, func(page string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(page) != ".md" {
			return err
		}
		return editFile(fork.dir, page, func(text []byte) ([]byte, error) {
			return []byte(pageNotice(page) + w.adaptLinks(page, string(text))), nil
		})
	})
	if err != nil {
		return err
	}
	err = editFile(fork.dir, "README.md", func(text []byte) ([]byte, error) {
		return append([]byte(forkNotice), text...), nil
	})
	if err != nil {
		return err
	}
	// Upstream ignores some directory names in docs.
	if _, err := fork.run("add", "--force", docsDir, "README.md"); err != nil {
		return err
	}
	_, err = fork.run("commit", "--quiet", "--message="+docsMessage)
	return err
}

// adaptLinks returns the text of a page with links that are valid in the fork. A link to a patch
// leads to the patched file. A link to a file that is not exported becomes plain text.
func (w *workspace) adaptLinks(page, text string) string {
	return markdownLink.ReplaceAllStringFunc(text, func(link string) string {
		groups := markdownLink.FindStringSubmatch(link)
		label, target := groups[1], path.Join(path.Dir(page), groups[2])
		if _, err := os.Stat(filepath.Join(w.root, target)); err != nil {
			// The match is an external link, or code that looks like a link.
			return link
		}
		switch {
		case inOverlay(target):
			return strings.ReplaceAll(link, patchSuffix, "")
		case strings.HasPrefix(target, docsDir+"/"):
			return link
		default:
			return label
		}
	})
}
