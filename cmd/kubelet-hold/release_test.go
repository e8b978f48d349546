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
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// releaseLine is a test vector. The client checks that it produces the canonical lines.
type releaseLine struct {
	Name      string `json:"name"`
	Line      string `json:"line"`
	Releases  bool   `json:"releases"`
	Canonical bool   `json:"canonical"`
	Settings  struct {
		Marker  string `json:"marker"`
		Stdin   bool   `json:"stdin"`
		Confirm bool   `json:"confirm"`
		Exit    bool   `json:"exit"`
		Report  bool   `json:"report"`
		Limit   int64  `json:"limit"`
		Grace   int64  `json:"grace"`
		Kill    int64  `json:"kill"`
	} `json:"settings"`
}

func loadReleaseLines(t testing.TB) []releaseLine {
	t.Helper()
	data, err := os.ReadFile("testdata/release_lines.json")
	if err != nil {
		t.Fatal(err)
	}
	var lines []releaseLine
	if err := json.Unmarshal(data, &lines); err != nil {
		t.Fatal(err)
	}
	return lines
}

func canonicalLine(s settings) string {
	line := fmt.Sprintf("marker=%s stdin=%t confirm=%t exit=%t report=%t grace=%d", s.marker, s.stdin, s.confirm, s.exit, s.report, s.grace/time.Second)
	if s.kill > 0 {
		line += fmt.Sprintf(" kill=%d", s.kill.Milliseconds())
	}
	if s.limit > 0 {
		line += fmt.Sprintf(" limit=%d", s.limit.Milliseconds())
	}
	return line
}

func TestParseReleaseLine(t *testing.T) {
	for _, tc := range loadReleaseLines(t) {
		s := tc.Settings
		want := settings{
			marker: s.Marker, stdin: s.Stdin, confirm: s.Confirm, exit: s.Exit, report: s.Report,
			grace: time.Duration(s.Grace) * time.Second, kill: time.Duration(s.Kill) * time.Millisecond, limit: time.Duration(s.Limit) * time.Millisecond,
		}
		if got, releases := parseReleaseLine(tc.Line); got != want || releases != tc.Releases {
			t.Errorf("%s: got %+v and %t, want %+v and %t", tc.Name, got, releases, want, tc.Releases)
		}
		if isCanonical := tc.Line == canonicalLine(want); isCanonical != tc.Canonical {
			t.Errorf("%s: canonical should be %t", tc.Name, isCanonical)
		}
	}
}

// FuzzParseReleaseLine compares the parser with a second statement of the grammar.
func FuzzParseReleaseLine(f *testing.F) {
	for _, tc := range loadReleaseLines(f) {
		f.Add(tc.Line)
	}
	anyField := regexp.MustCompile(`^[^=]+=`)
	knownField := regexp.MustCompile(`^(marker|stdin|confirm|exit|report|grace|kill|limit)=`)
	validField := regexp.MustCompile(`^(marker=[a-z0-9]{16,64}|(stdin|confirm|exit|report)=(true|false)|(?:grace|kill|limit)=([0-9]+))$`)
	isValid := func(field string) bool {
		match := validField.FindStringSubmatch(field)
		if match == nil {
			return anyField.MatchString(field) && !knownField.MatchString(field)
		}
		bits := 32
		if strings.HasPrefix(field, "limit=") {
			bits = 41
		}
		_, err := strconv.ParseInt("0"+match[4], 10, bits)
		return err == nil
	}
	f.Fuzz(func(t *testing.T, line string) {
		want := len(line) <= 1024 && strings.Contains(" "+line, " marker=")
		for field := range strings.SplitSeq(line, " ") {
			want = want && isValid(field)
		}
		got, releases := parseReleaseLine(line)
		if releases != want {
			t.Fatalf("got %t, want %t", releases, want)
		}
		if again, _ := parseReleaseLine(canonicalLine(got)); again != got {
			t.Errorf("got %+v, but %+v from its canonical line", got, again)
		}
	})
}
