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

// Command tree composes the source tree that the binaries are built from, by applying this
// repository's overlay to an upstream Kubernetes release. It also saves edits from the composed
// tree to the overlay, and verifies that composing and saving round-trip.
package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
)

func main() {
	if err := newCommand().Execute(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func newCommand() *cobra.Command {
	w := &workspace{fetch: downloadModules, out: os.Stdout}
	root := &cobra.Command{
		Use:           "tree",
		Short:         "Compose, save and verify _output/tree",
		SilenceUsage:  true,
		SilenceErrors: true,
		PersistentPreRunE: func(*cobra.Command, []string) (err error) {
			w.root, err = findRoot()
			return err
		},
	}
	add := func(name, short string, run func() error) {
		root.AddCommand(&cobra.Command{
			Use:   name,
			Short: short,
			Args:  cobra.NoArgs,
			RunE:  func(*cobra.Command, []string) error { return run() },
		})
	}
	add("compose", "Compose _output/tree from upstream and the overlay", w.compose)
	add("save", "Save edits in _output/tree to the overlay", w.save)
	add("verify", "Check the overlay and print the line budget", w.verify)
	add("series", "Export the overlay as a series of commits on top of upstream", w.series)
	add("rebase", "Rebase the patches onto the upstream release that go.mod pins", w.rebase)
	add("advisories", "List the advisories whose fixes the overlay backports", w.printAdvisories)
	root.AddCommand(&cobra.Command{
		Use:   "fork DIR",
		Short: "Export upstream and the series as a standalone repository",
		Args:  cobra.ExactArgs(1),
		RunE:  func(_ *cobra.Command, args []string) error { return w.fork(args[0]) },
	})
	return root
}

// findRoot returns the top-level directory of this repository. It does not ask git, because a
// source archive has no .git.
func findRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, seriesFile)); err == nil {
			return filepath.EvalSymlinks(dir)
		}
	}
	return "", fmt.Errorf("%s not found: run this command in the repository", seriesFile)
}
