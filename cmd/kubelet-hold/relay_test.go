//go:build linux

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
	"slices"
	"testing"
)

func TestBatcher(t *testing.T) {
	for name, tc := range map[string]struct {
		reads []int
		want  []bool
	}{
		"slow command": {[]int{1, 100, 1}, []bool{true, true, true}},
		"large writes": {[]int{pipeSize, pipeSize / 2, 1}, []bool{false, false, true}},
		"fast command": {[]int{1, pipeSize, 1, 14 * pipeSize, 1, pipeSize, 1}, []bool{true, false, false, false, false, false, true}},
	} {
		var b batcher
		var got []bool
		for _, n := range tc.reads {
			got = append(got, b.observe(n))
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: got the pauses %v, want %v", name, got, tc.want)
		}
	}
}
