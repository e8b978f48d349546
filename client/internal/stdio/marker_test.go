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
	"bytes"
	"slices"
	"testing"

	"k8s.io/utils/ptr"
)

func TestMarkerAloneWritesNothing(t *testing.T) {
	if _, err := (&markers{text: "mark"}).filter(closedPipe{}).Write([]byte("\x03markend")); err != nil {
		t.Error(err)
	}
}

func TestMarkersInSeveralWrites(t *testing.T) {
	const output = "a\x03m\x03markcut\x03mark042\x03markend\x03mab\x03mark0"
	for size := 1; size <= len(output); size++ {
		var got bytes.Buffer
		markers := &markers{text: "mark"}
		filter := markers.filter(&got)
		for chunk := range slices.Chunk([]byte(output), size) {
			if n, err := filter.Write(chunk); n != len(chunk) || err != nil {
				t.Fatalf("wrote %d of %d bytes: %v", n, len(chunk), err)
			}
		}
		if err := markers.flush(); err != nil || got.String() != "a\x03m\x03mab\x03mark0" {
			t.Errorf("writes of %d bytes: got %q and error %v", size, &got, err)
		}
		if report, isComplete := markers.collected(); !isComplete || !report.IsCut || ptr.Deref(report.ExitCode, 0) != 42 {
			t.Errorf("writes of %d bytes: got %+v, and an end marker: %t", size, report, isComplete)
		}
	}
}
