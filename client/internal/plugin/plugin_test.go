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

package plugin

import (
	"strings"
	"testing"

	"k8s.io/cli-runtime/pkg/genericiooptions"
)

func TestHelpUsesOneName(t *testing.T) {
	for _, args := range [][]string{{"--help"}, {"run", "--help"}} {
		var help strings.Builder
		command := NewPlugin(genericiooptions.NewTestIOStreamsDiscard())
		command.SetOut(&help)
		command.SetArgs(args)
		if err := command.Execute(); err != nil {
			t.Fatal(err)
		}
		// The default field manager really has a hyphen.
		if got := strings.ReplaceAll(help.String(), "--field-manager='kubectl-dynamic'", ""); strings.Contains(got, "kubectl-dynamic") || !strings.Contains(got, "Usage:\n  kubectl dynamic ") {
			t.Errorf("%v: want only the name \"kubectl dynamic\", got:\n%s", args, got)
		}
	}
}
