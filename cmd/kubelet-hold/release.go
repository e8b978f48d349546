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
	"strconv"
	"strings"
	"time"
)

const (
	maxLineLength   = 1024
	minMarkerLength = 16
	maxMarkerLength = 64
)

// settings are the values on the release line. The package comment describes them.
type settings struct {
	marker  string
	stdin   bool
	confirm bool
	exit    bool
	report  bool
	grace   time.Duration
	kill    time.Duration
	limit   time.Duration
}

// parseReleaseLine returns the settings on a line without its newline, and whether the line
// releases the command.
func parseReleaseLine(line string) (settings, bool) {
	if len(line) > maxLineLength {
		return settings{}, false
	}
	var s settings
	for field := range strings.SplitSeq(line, " ") {
		key, value, isValid := strings.Cut(field, "=")
		switch key {
		case "":
			isValid = false
		case "marker":
			s.marker, isValid = value, isValidMarker(value)
		case "stdin":
			s.stdin, isValid = parseBool(value)
		case "confirm":
			s.confirm, isValid = parseBool(value)
		case "exit":
			s.exit, isValid = parseBool(value)
		case "report":
			s.report, isValid = parseBool(value)
		case "grace":
			s.grace, isValid = parseDuration(value, time.Second, 31)
		case "kill":
			s.kill, isValid = parseDuration(value, time.Millisecond, 31)
		case "limit":
			s.limit, isValid = parseDuration(value, time.Millisecond, 40)
		}
		if !isValid {
			return settings{}, false
		}
	}
	if s.marker == "" {
		return settings{}, false
	}
	return s, true
}

func isValidMarker(value string) bool {
	hasValidLength := len(value) >= minMarkerLength && len(value) <= maxMarkerLength
	return hasValidLength && strings.Trim(value, "abcdefghijklmnopqrstuvwxyz0123456789") == ""
}

func parseDuration(value string, unit time.Duration, bits int) (_ time.Duration, isValid bool) {
	count, err := strconv.ParseUint(value, 10, bits)
	return time.Duration(count) * unit, err == nil
}

func parseBool(value string) (result, isValid bool) {
	return value == "true", value == "true" || value == "false"
}
