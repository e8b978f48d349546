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
)

func TestMarkerAloneWritesNothing(t *testing.T) {
	filter := newMarkerFilter(closedPipe{}, "mark", func() {})
	if _, err := filter.Write(filter.marker); err != nil {
		t.Error(err)
	}
}

func TestMarkerInSeveralWrites(t *testing.T) {
	const output = "a\x03m\x03mark\x03mab\x03m"
	for size := 1; size <= len(output); size++ {
		var got bytes.Buffer
		found := false
		filter := newMarkerFilter(&got, "mark", func() { found = true })
		for chunk := range slices.Chunk([]byte(output), size) {
			if n, err := filter.Write(chunk); n != len(chunk) || err != nil {
				t.Fatalf("wrote %d of %d bytes: %v", n, len(chunk), err)
			}
		}
		if err := filter.flush(); err != nil || !found || got.String() != "a\x03m\x03mab\x03m" {
			t.Errorf("writes of %d bytes: got %v, %q and error %v", size, found, &got, err)
		}
	}
}

func TestMarkerWithValueInSeveralWrites(t *testing.T) {
	const output = "a\x03mark042b\x03mark0"
	for size := 1; size <= len(output); size++ {
		var got bytes.Buffer
		filter := newMarkerFilter(&got, "mark", func() {})
		filter.valueLength = 3
		for chunk := range slices.Chunk([]byte(output), size) {
			if _, err := filter.Write(chunk); err != nil {
				t.Fatal(err)
			}
		}
		if err := filter.flush(); err != nil || filter.value != "042" || got.String() != "ab\x03mark0" {
			t.Errorf("writes of %d bytes: got the value %q, %q and error %v", size, filter.value, &got, err)
		}
	}
}
