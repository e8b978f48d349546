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

	"github.com/google/go-cmp/cmp"

	"dynamic-containers/client/internal/preflight"
)

func TestPrintCheckTable(t *testing.T) {
	var out strings.Builder
	err := printCheckTable(&out, []preflight.Result{
		{Check: "nodes", Status: preflight.Warning, Object: "a", Message: "old", Fix: "Upgrade."},
		{Check: "pods", Status: preflight.Warning, Object: "b", Message: "unsafe", Scope: []string{"x", "y"}, Fix: "Delete."},
		{Check: "nodes", Status: preflight.Warning, Object: "c", Message: "old", Fix: "Upgrade."},
		{Check: "access", Status: preflight.Info, Object: "d\n\x1b[2J", Message: "can write"},
	})
	if err != nil {
		t.Fatal(err)
	}
	want := `CHECK    STATUS    OBJECT    MESSAGE
nodes    Warning   a         old [1]
pods     Warning   b         unsafe (x; y) [2]
nodes    Warning   c         old [1]
access   Info      d ^[[2J   can write

[1] Upgrade.

[2] Delete.
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("unexpected table (-want +got):\n%s", diff)
	}
}
