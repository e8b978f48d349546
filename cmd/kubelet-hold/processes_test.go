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

func TestParseStat(t *testing.T) {
	for stat, want := range map[string]process{
		"":              {},
		"7 (cut) S 1 2": {},
		"7 (a) R 9 (\n) S 1 2 3 0 -1 0 0 0 0 0 1 20 300 4000 20 0 1 0": {pid: 7, state: 'S', parent: 1, group: 2, session: 3, cpuTicks: 4321},
		"7 (zombie) Z 1 2 3 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0":           {pid: 7, state: 'Z', parent: 1, group: 2, session: 3},
		"7 (threads) Z 1 2 3 0 -1 0 0 0 0 0 0 0 0 0 20 0 2 0":          {pid: 7, state: 'S', parent: 1, group: 2, session: 3},
	} {
		if got, ok := parseStat(stat); got != want || ok != (want.pid != 0) {
			t.Errorf("%q: got %+v and %t, want %+v", stat, got, ok, want)
		}
	}
}

func TestDescendantsOf(t *testing.T) {
	all := []process{{pid: 1}, {pid: 2, parent: 9}, {pid: 5, parent: 1}, {pid: 6, parent: 1}, {pid: 7, parent: 6}, {pid: 9, parent: 5}}
	if got, want := descendantsOf(5, all), []process{{pid: 9, parent: 5}, {pid: 2, parent: 9}}; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestGroupTargets(t *testing.T) {
	const ownGroup = 5
	processes := []process{{pid: 10, group: 9}, {pid: 11, group: 9}, {pid: 12, group: 12}, {pid: 13}, {pid: 14, group: 1}, {pid: 15, group: ownGroup}}
	if got, want := groupTargets(processes, ownGroup), []int{-9, -12, 13, 14, 15}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
