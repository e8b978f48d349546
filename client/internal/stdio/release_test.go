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

package stdio

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// The tests of kubelet-hold parse the same lines.
func TestReleaseLine(t *testing.T) {
	var vectors []struct {
		Line      string
		Canonical bool
		Settings  struct {
			Marker               string
			Stdin, Confirm, Exit bool
			Grace, Kill, Limit   time.Duration
		}
	}
	data, err := os.ReadFile(filepath.Join(programSource, "testdata", "release_lines.json"))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(data, &vectors); err != nil {
		t.Fatal(err)
	}
	compared := 0
	for _, vector := range vectors {
		if !vector.Canonical {
			continue
		}
		compared++
		v := vector.Settings
		settings := Settings{Relay: !v.Confirm, Stdin: v.Stdin, ReportExit: v.Exit, GracePeriod: v.Grace * time.Second, KillAfter: v.Kill * time.Millisecond, TimeLimit: v.Limit * time.Millisecond}
		if got := settings.releaseLine(v.Marker); got != vector.Line {
			t.Errorf("got %q, want %q", got, vector.Line)
		}
	}
	if compared == 0 {
		t.Error("the file has no canonical line")
	}
}
